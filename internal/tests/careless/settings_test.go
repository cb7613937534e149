//go:build integration

package careless

import (
	"context"
	"net/http"
	"net/http/httptest"
	"runtime"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/disk"
	"github.com/meros-project/meros/isolation/fetch"
	"github.com/meros-project/meros/isolation/gpu"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/filestore/s3"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// playSettings has the functions in the settings of built-in plug-ins, which call them directly. No
// server is dialed: a login fails, or the context has ended.
func playSettings(h *host) {
	ended, cancel := context.WithCancel(h.ctx)
	cancel()
	volume := resource.Resource{Name: resource.Disk, Scalar: resource.Units(1), Volume: &resource.Volume{ID: "v", ContainerPath: "data"}}
	spec := func(rs resource.Resources) *isolation.Spec {
		return &isolation.Spec{Container: "c", Sandbox: h.TempDir(), Resources: rs,
			Command: &offer.Command{URIs: []offer.URI{{Value: "http://127.0.0.1:1/file"}}}}
	}

	disks := h.call(disk.New, disk.Config{
		Volume:         func(r resource.Resource) (string, error) { return h.TempDir(), h.done("disk.Config.Volume", r) },
		VolumeMeasured: func(_ string, r resource.Resource, _ uint64) { h.at("disk.Config.VolumeMeasured", r) },
		Root: func(string) (string, uint64) {
			h.at("disk.Config.Root")
			return "", 0
		}}).(*disk.Isolator)
	h.aside(func() {
		assert.NoError(h, disks.Prepare(h.ctx, spec(resource.Resources{volume}), &isolation.Plan{}))
		watching, stop := context.WithTimeout(h.ctx, 10*time.Second)
		defer stop()
		_, _ = disks.Watch(watching, "c")
	})

	gpus := h.call(gpu.New, gpu.Config{Dir: h.TempDir(),
		Confined: func() bool { return h.done("gpu.Config.Confined") == nil },
		Discover: func() (gpu.Config, error) {
			resolve := func(devices []string) (gpu.Edits, error) { return gpu.Edits{}, h.done("gpu.Config.Resolve", devices) }
			return gpu.Config{Devices: []string{"gpu=0"}, Resolve: resolve}, h.done("gpu.Config.Discover")
		}}).(*gpu.Isolator)
	h.aside(func() {
		assert.NoError(h, gpus.Cleanup(h.ctx, "c"))
		assert.NoError(h, gpus.Prepare(h.ctx, spec(resource.Must("gpus:1")), &isolation.Plan{}))
	})

	fetcher := h.call(fetch.New, fetch.Config{DiskLimit: func(string) int64 {
		h.at("fetch.Config.DiskLimit")
		return 0
	}}).(*fetch.Isolator)
	h.aside(func() { assert.Error(h, fetcher.Provide(ended, spec(nil), &isolation.Plan{})) })

	if runtime.GOOS == "linux" {
		playImageSettings(h)
	}

	bucket := h.call(s3.New, s3.Config{Bucket: "bucket", Endpoint: "http://127.0.0.1:1", Region: "r",
		Credentials: func(context.Context) (s3.Credentials, error) {
			h.at("s3.Config.Credentials")
			return s3.Credentials{}, errDown
		}}).(filestore.Store)
	h.watch(bucket)
	h.aside(func() {
		_, err := bucket.Size(h.ctx, "key")
		assert.ErrorContains(h, err, errDown.Error())
	})

	relay := web.NewRelay(h.frameworkConfig(), "Via", func(http.ResponseWriter, *http.Request, int, string) { h.at("web.NewRelay") })
	forwarded := httptest.NewRequest(http.MethodGet, "/", nil)
	forwarded.Header.Set("Via", "another instance")
	h.aside(func() { relay.ServeHTTP(httptest.NewRecorder(), forwarded) })

	limited := task.Func("limited", func(context.Context, int) (int, error) { return 0, nil }).LimitBy(func(int) string {
		h.at("task.Function.LimitBy")
		return "key"
	}, launcher.Limit{Running: 1})
	h.aside(func() {
		_, err := limited.Task("call", 1)
		assert.NoError(h, err)
	})
}

func playPolicy(h *host) {
	staff := func() []string { return []string{"group:staff"} }
	who := func() access.Principal { return access.Principal{Name: "host", Groups: []string{"staff"}} }
	table := h.call(access.Compile, &access.Policy{
		Rules:     []access.Rule{{Principals: staff(), Grant: "tenant", Roles: []string{"a"}, Jobs: []string{"a-*"}}},
		Limits:    []access.Limit{{Principals: staff(), Rate: 10}},
		Names:     []access.Reservation{{Principals: staff(), Frameworks: []string{"careless"}}},
		Admission: []access.Admission{{Principals: staff(), Images: []string{":none"}}},
		Caps:      []access.Cap{{Principals: staff(), Apps: 1}},
	}).(*access.Table)
	h.call(table.Authorize, who(), access.Subscribe, access.Object{Role: "a"})
	h.call(table.Decide, who(), access.Subscribe, access.Object{Role: "a"})
	h.call(table.MayName, who(), "careless")
	for _, method := range []any{table.BeyondTenant, table.TableFor, table.LimitOf, table.For} {
		h.call(method, who())
	}

	checker := &access.Checker{Authorizer: table}
	h.watch(checker)
	h.call(checker.Delay, who(), "client", 1)
	ctx := h.call(checker.Context, who(), "client", "request").(context.Context)
	caller, _ := access.PrincipalFrom(ctx)
	assert.Equal(h, who(), caller)

	terms, err := access.TermsOf(checker.Context(h.ctx, who(), "client", "request"))
	require.NoError(h, err)
	h.watch(terms)
	h.call(terms.Admit, access.Object{}, new(newTask("a")))
	h.call(terms.CheckFramework, &offer.Framework{Name: "careless", Roles: []string{"a"}})
	for _, method := range []any{terms.Cap, terms.Jobs, terms.Roles} {
		h.call(method)
	}
}

// playValues has the calls that keep their arguments in a value or a closure.
func playValues(h *host) {
	groups := []offer.ConstraintGroup{{{Attribute: "rack", Op: offer.Exists}}}
	constraints := h.call(offer.CompileConstraints, groups).(*offer.Constraints)
	h.call(constraints.Pass, &offer.Slave{Resources: small()})
	h.call(constraints.Nearest, &offer.Slave{Resources: small()})

	made, err := backup.NewKey()
	require.NoError(h, err)
	key := h.call(backup.ParseKey, made.Text()).(backup.Key)
	h.watch(key)
	h.callAs("backup.Key.Public", key.Public)
	h.callAs("backup.Key.Text", key.Text)

	prepare := h.call(task.GiveSecrets, []offer.SecretRef{{Name: "secret", Variable: "A"}}).(func(*offer.Task, launcher.Placed) error)
	call := &offer.Task{Function: "f"}
	assert.NoError(h, prepare(call, launcher.Placed{}))
	h.watch(call)

	const keys = `{"Version": 1, "AccessKeyId": "a", "SecretAccessKey": "b"}`
	_, err = h.call(s3.CommandCredentials, "echo", []string{keys}).(func(context.Context) (s3.Credentials, error))(h.ctx)
	assert.NoError(h, err)
}

func playImageSettings(h *host) {
	image.UseRegistry(nil)
	store := image.StoreConfig{Dir: h.TempDir(), Registries: []image.Registry{{Host: "127.0.0.1:1"}},
		Credentials: func(context.Context, string) (string, string, error) {
			h.at("image.StoreConfig.Credentials")
			return "", "", errDown
		}}
	images := h.call(image.New, image.Config{Store: store, Copy: true}).(*image.Isolator)

	spec := &isolation.Spec{Container: "c", Image: &offer.Image{Reference: "127.0.0.1:1/image"}}
	plan := &isolation.Plan{Namespaces: &isolation.Namespaces{}, IDMap: &isolation.IDMap{}} // as without root
	h.aside(func() { assert.ErrorContains(h, images.Provide(h.ctx, spec, plan), errDown.Error()) })
}
