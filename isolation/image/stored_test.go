package image

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// The fixtures hold one image. store-fb81836 was written by that release, and store-names by the
// first version that records what references stand for.
func TestStoreOpensStoredImages(t *testing.T) {
	t.Parallel()
	const digest = "sha256:3f4b41de8062460553fe50dcd6a04cdf6368819ffc84be93f5fac28a11ef70ea"
	host := fakeRegistry(t, makeImage(nil), func(http.ResponseWriter, *http.Request, string) bool {
		t.Error("the registry is asked")
		return false
	})
	for _, c := range []struct {
		fixture    string
		image      offer.Image
		stopSignal string
	}{
		{"store-fb81836", offer.Image{Reference: host + "/app@" + digest}, ""},
		{"store-names", offer.Image{Reference: "layout:/tmp/meros-fixture/app", Pull: offer.PullNever}, "SIGQUIT"},
	} {
		s := newStore(t, func(cfg *StoreConfig) {
			require.NoError(t, os.CopyFS(cfg.Dir, os.DirFS(filepath.Join("testdata", c.fixture))))
			cfg.Registries, cfg.Folders = []Registry{{Host: host}}, []string{"/tmp/meros-fixture"}
		})
		require.NoError(t, s.Recover([]string{"c"}))
		require.NoError(t, s.CollectOlder(0), "the running container keeps its image")
		u, err := s.GetImage(t.Context(), "new", c.image)
		require.NoError(t, err, c.fixture)
		require.Equal(t, digest, u.Digest)
		require.Equal(t, runSettings{Cmd: []string{"/app"}, Env: []string{"A=b"}, User: "app", StopSignal: c.stopSignal}, u.Config)
		require.Equal(t, []string{"etc/", "etc/passwd app:x:1000:1000::/:\n", "greeting hello\n"}, flat(t, u))
	}
}

func TestStore_OpensVolumesAndRevision(t *testing.T) {
	var img stored
	require.NoError(t, new(imageStore).read("testdata/image-volumes.json", &img))
	require.Equal(t, map[string]struct{}{"/data": {}}, img.Config.Volumes)
	var name resolution
	require.NoError(t, new(imageStore).read("testdata/name-revision.json", &name))
	require.Equal(t, 1, name.Revision)
}

func TestStore_RereadsWhatAnOlderRevisionCached(t *testing.T) {
	t.Parallel()
	m := makeImage(func(c *ocispec.Image, _ *ocispec.Manifest) { c.Config.Volumes = map[string]struct{}{"/data": {}} }, archive("a b"))
	host := fakeRegistry(t, m, nil)
	for _, ref := range []string{host + "/app:v1", "layout:" + layoutOf(t, map[string]*made{"latest": m})} {
		s := newStore(t, func(c *StoreConfig) { c.Registries = []Registry{{Host: host}} })
		_, err := s.Get(t.Context(), "c", ref)
		require.NoError(t, err)
		files, err := filepath.Glob(s.path("*", "*.json"))
		require.NoError(t, err)
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			older := strings.NewReplacer(`,"Revision":1`, "", `,"Volumes":{"/data":{}}`, "").Replace(string(text))
			require.NoError(t, os.WriteFile(file, []byte(older), 0o600))
		}

		u, err := s.Get(t.Context(), "d", ref)
		require.NoError(t, err)
		require.Contains(t, u.Config.Volumes, "/data", ref)
	}
}
