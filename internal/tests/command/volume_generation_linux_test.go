//go:build integration

package command

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The example of docs/volumes.md: a database is moved twice after a snapshot, and its first copy is
// left behind. The restored Marathon follows the data.
func TestVolumes_RestoreFollowsMoves(t *testing.T) {
	t.Parallel()
	testenv.Integration(t) // it waits 15 s for slaves
	c := startCluster(t, 1, 3)
	startNode(t, c.dir, "marathon", "marathon", "--http", reservePorts(t, 1)[0], "--master", c.seeds, "--role", "db")
	c.awaitOutput("[", "apps", "--json")
	testenv.Eventually(t, "three slaves", func() bool { return len(c.slaveIDs()) == 3 })
	c.said("apply", writeTempFile(t, `{"id": "/db", "cpus": 0.1, "mem": 32, "cmd": "printf x >>data/starts; exec sleep 600",
		"upgradeStrategy": {"minimumHealthCapacity": 0, "maximumOverCapacity": 0, "minUptimeSeconds": 0},
		"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 8}}]}}`))
	awaitStarts := func(want ...string) {
		t.Helper()
		testenv.Eventually(t, "the volumes have these starts", func() bool {
			var found []string
			files, _ := filepath.Glob(c.dir + "/*/volumes/roles/db/*/starts")
			for _, file := range files {
				starts, _ := os.ReadFile(file)
				found = append(found, string(starts))
			}
			slices.Sort(found)
			return slices.Equal(found, want)
		})
	}
	awaitVolumes := func(pattern string) {
		t.Helper()
		testenv.Eventually(t, "the volumes match "+pattern, func() bool { return regexp.MustCompile(pattern).MatchString(c.said("volumes")) })
	}
	awaitStarts("x")
	var volumes []struct {
		ID    string
		Slave string `json:"slave_id"`
	}
	require.NoError(t, json.Unmarshal([]byte(c.said("volumes", "--json")), &volumes))
	first := volumes[0]
	others := slices.DeleteFunc([]string{"s-1", "s-2", "s-3"}, func(id string) bool { return id == first.Slave })
	file, restored := filepath.Join(c.dir, "saved"), filepath.Join(c.dir, "restored")
	c.save(file)

	c.said("deactivate", first.Slave) // so that it keeps the old volume
	c.said("volumes", "move", "/db", others[0])
	awaitStarts("x", "xx")
	c.said("volumes", "move", "/db", others[1])
	awaitStarts("x", "xxx")

	_, errs, code := runMeros(t, "snapshot", "restore", file, "--work-dir", restored, "--advertise", c.seeds)
	require.Zero(t, code, errs)
	c.masters[c.seeds].kill()
	c.masters[c.seeds] = startNode(t, c.dir, "restored", "master", "--listen", c.seeds, "--work-dir", restored)
	c.resume()
	awaitStarts("x", "xxxx")
	c.awaitOutput("does not use the orphaned volume "+first.ID, "status")
	awaitVolumes(regexp.QuoteMeta(first.ID) + ` .* 1,outdated +orphaned\n.* /db .* 3 +in-use\n`)

	// The operator prefers the old data after all.
	c.said("volumes", "adopt", first.ID)
	awaitStarts("xx", "xxxx")
	awaitVolumes(` 3,outdated +orphaned\n.* /db .* 4 +in-use\n`)
	c.said("apps", "delete", "/db")
}
