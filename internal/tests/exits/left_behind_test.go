//go:build integration

package exits

import (
	"archive/tar"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
)

// A host returns after meros gone, as a new slave. The printed advice brings its database back.
func TestGone_NamesTheVolumesThatAreLeftBehind(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		tables := func() []string {
			found, _ := filepath.Glob(c.path("ash", "slave", "volumes", "roles", "data", "*", "table"))
			return found
		}
		m := c.join("ash", permanent)
		c.run("tenant add data --user nobody")
		c.apply(strings.Replace(appWithVolume("db", ""), "size: 16", "size: 16, onLoss: wait", 1))
		dir := c.path("ash", "slave", "volumes", "roles", "data", find(t, `(?m)^(\S+\.0) `, c.run("volumes"))[0])
		require.NoError(t, os.WriteFile(filepath.Join(dir, "table"), []byte("rows"), 0o600))

		require.NoError(t, m.stop())
		c.run("gone --yes ash")
		require.NoError(t, os.RemoveAll(c.path("ash", "slave", "meta")))
		require.NoError(t, os.RemoveAll(c.path("ash", "pki", ca.IdentityFile)))
		m.token = c.newToken("token create --join --group slave")
		require.NoError(t, m.start())
		time.Sleep(15 * time.Second)
		require.Regexp(t, dir+`.*volumes-left-behind, info`, c.run("status"))

		out, err := c.try("", "volumes recover /data/db")
		require.ErrorContains(t, err, "nothing was changed")
		advice := find(t, `tar -C (\S+) -cf old.tar \. && meros (volumes restore \S+) old.tar`, out)
		var archive strings.Builder
		w := tar.NewWriter(&archive)
		require.NoError(t, w.AddFS(os.DirFS(advice[0])))
		require.NoError(t, w.Close())
		out, err = c.try(archive.String(), advice[1]+" -")
		require.NoError(t, err, out)
		c.await("the database", time.Minute, func() bool { return c.running("db") == 1 })
		require.Len(t, tables(), 2)
		out, err = c.try("", "volumes")
		require.NoError(t, err, out)
		require.Regexp(t, dir+`.*remove that directory`, out)
		require.NotContains(t, c.run("status")+out, "old.tar")

		c.run("apps delete /data/db --yes")
		time.Sleep(time.Minute)
		require.Contains(t, c.run("tenant remove data --dry-run"), dir)

		require.NoError(t, os.RemoveAll(dir))
		time.Sleep(15 * time.Second)
		require.NotContains(t, c.run("status"), "volumes-left-behind")
	})
}
