//go:build integration && linux

package silence

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/fetch"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/isolation/image/registry"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// downloadingSlave returns a slave with real processes as the user. Its work is a job.
func (w *world) downloadingSlave(cfg slave.Config, job offer.Task) func() user {
	leader, _ := w.startMaster(w.address, meros.Config{})
	jobs := w.startLauncher(framework.Config{Name: "queue", Masters: []string{w.address}})

	cfg.WorkDir = testenv.WorkDir(w)
	cfg.RuntimeDir = testenv.WorkDir(w)
	cfg.Hostname = "127.0.0.1"
	cfg.Listen = "127.0.0.1:0"
	cfg.Resources = resource.Must("cpus:4;mem:1024;disk:1024")
	cfg.Isolators = []string{"process"}
	if job.Image != nil {
		cfg.Isolators = append(cfg.Isolators, "namespace", "image")
	}
	cfg.DiskHeadroom = -1
	cfg.MinFreeDisk = -1

	return func() user {
		n, err := meros.New(meros.Config{NoMaster: true, Masters: []string{w.address}, Slave: cfg, Logger: w.log})
		require.NoError(w, err)
		stop := w.run(n)
		select {
		case <-n.Ready():
		case <-time.After(time.Minute):
			assert.Fail(w, "the slave is not ready")
		}
		return user{leader: leader, stop: stop, work: func(ctx context.Context) error { return jobs.runJob(ctx, job) }}
	}
}

func inImage(reference string) offer.Task {
	return offer.Task{Image: &offer.Image{Reference: reference, Pull: offer.PullAlways}, Command: &offer.Command{Value: "/bin/true"}}
}

func fetching(uri string) offer.Task {
	return offer.Task{Command: &offer.Command{Value: "/bin/true", URIs: []offer.URI{{Value: uri}}}}
}

func (w *world) writeImage() (layout string) {
	return isolationtest.Image{Programs: []string{"true"}, Config: map[string]any{"User": "1000:1000"}}.Write(w)
}

// serveRegistry returns the address of a registry that has one image under every name.
func (w *world) serveRegistry() string {
	layout := w.writeImage()
	text, err := os.ReadFile(filepath.Join(layout, "index.json"))
	require.NoError(w, err)
	var index struct {
		Manifests []struct{ MediaType, Digest string }
	}
	require.NoError(w, json.Unmarshal(text, &index))

	return w.serveReally(http.HandlerFunc(func(answer http.ResponseWriter, r *http.Request) {
		digest := path.Base(r.URL.Path)
		if strings.Contains(r.URL.Path, "/manifests/") {
			digest = index.Manifests[0].Digest
			answer.Header().Set("Content-Type", index.Manifests[0].MediaType)
		}
		blob, err := os.ReadFile(filepath.Join(layout, "blobs", strings.Replace(digest, ":", "/", 1)))
		if assert.NoError(w, err) {
			answer.Header().Set("Docker-Content-Digest", digest)
			answer.Header().Set("Content-Length", fmt.Sprint(len(blob)))
			_, _ = answer.Write(blob)
		}
	}))
}

func silentRegistry(w *world) func() user {
	host := w.behindProxy(w.serveRegistry())
	images := image.Config{Store: image.StoreConfig{Registries: []image.Registry{{Host: host}}}}
	return w.downloadingSlave(slave.Config{Image: images}, inImage(host+"/app:1"))
}

func silentCredentialHelper(w *world) func() user {
	program := w.newProgram("docker-credential", `echo '{"Username": "user", "Secret": "secret"}'`)
	file := filepath.Join(w.dir, "config.json")
	helper := strings.TrimPrefix(filepath.Base(program), "docker-credential-")
	require.NoError(w, os.WriteFile(file, fmt.Appendf(nil, `{"credsStore": %q}`, helper), 0o600))
	credentials, err := registry.DockerCredentials(file)
	require.NoError(w, err)

	host := w.serveRegistry()
	images := image.Config{Store: image.StoreConfig{Registries: []image.Registry{{Host: host}}, Credentials: credentials}}
	return w.downloadingSlave(slave.Config{Image: images}, inImage(host+"/app:1"))
}

func silentURI(w *world) func() user {
	host := w.behindProxy(w.serveReally(http.HandlerFunc(func(answer http.ResponseWriter, _ *http.Request) {
		_, _ = answer.Write(make([]byte, 2<<10)) // more than counts as stalled
	})))
	loopback := fetch.Config{Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}}
	return w.downloadingSlave(slave.Config{Fetch: loopback}, fetching("http://"+host+"/input"))
}

func silentFetchDirectory(w *world) func() user {
	m := w.newMount("inputs")
	require.NoError(w, os.CopyFS(m.dir, fstest.MapFS{"inputs/input": {Data: []byte("text")}}))
	return w.downloadingSlave(slave.Config{Fetch: fetch.Config{Files: []string{m.dir}}}, fetching("file://"+m.dir+"/inputs/input"))
}

func silentImageDirectory(w *world) func() user {
	m := w.newMount("app/blobs")
	require.NoError(w, os.CopyFS(m.dir+"/app", os.DirFS(w.writeImage())))
	images := image.Config{Store: image.StoreConfig{Folders: []string{m.dir}}}
	return w.downloadingSlave(slave.Config{Image: images}, inImage("layout:"+m.dir+"/app"))
}
