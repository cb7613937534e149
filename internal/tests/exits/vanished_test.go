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
)

// A host reboots without the disk of its volumes. Each way out that the problem names works.
func TestReboot_WithoutTheVolumesDisk(t *testing.T) {
	for _, remedy := range []string{"mount", "restore", "delete"} {
		t.Run(remedy, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				m := c.newMachine("ash", c.slaveToken, permanent)
				m.attachesVolumes = true
				require.NoError(t, m.start())
				c.run("tenant add data --user nobody")
				c.apply(strings.Replace(appWithVolume("db", ""), "size: 16", "size: 16, onLoss: wait", 1))
				id := find(t, `(?m)^(\S+\.0) `, c.run("volumes"))[0]
				mountPoint, disk := c.path("ash", "slave", "volumes"), c.path("ash", "disk")
				dir := filepath.Join(mountPoint, "roles", "data", id)
				require.NoError(t, os.WriteFile(dir+"/table", []byte("rows"), 0o600))

				require.NoError(t, m.stop())
				m.kernel.halt()
				require.NoError(t, os.Rename(mountPoint, disk))
				m.boot()
				require.NoError(t, m.start())
				time.Sleep(time.Minute)
				require.Zero(t, c.running("db"))
				require.NoDirExists(t, dir)
				require.Regexp(t, id+`.*volume-directory-missing, critical`, c.run("status"))

				switch remedy {
				case "mount":
					c.join("birch", permanent)
					_, err := c.try("", "volumes move "+id+" birch")
					require.ErrorContains(t, err, "directory is missing", "a move would destroy its source")

					require.NoError(t, os.RemoveAll(mountPoint))
					require.NoError(t, os.Rename(disk, mountPoint))
				case "restore":
					var archive strings.Builder
					w := tar.NewWriter(&archive)
					require.NoError(t, w.AddFS(os.DirFS(filepath.Join(disk, "roles", "data", id))))
					require.NoError(t, w.Close())
					out, err := c.try(archive.String(), "volumes restore "+id+" -")
					require.NoError(t, err, out)
				case "delete":
					out := c.run("volumes delete --dry-run " + id)
					require.Regexp(t, "may be lost for good: .* is missing", out)
					require.NotContains(t, out, "keeps the old data")
					c.run("volumes delete --yes " + id)
				}

				c.await("the database", 2*time.Minute, func() bool { return c.running("db") == 1 })
				time.Sleep(15 * time.Second)
				require.NotContains(t, c.run("status"), "volume-directory-missing, critical")
				if remedy != "delete" {
					require.FileExists(t, dir+"/table")
					require.Contains(t, c.run("volumes delete --dry-run "+id), "keeps the old data")
				}
			})
		})
	}
}
