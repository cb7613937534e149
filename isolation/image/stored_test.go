package image

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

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
