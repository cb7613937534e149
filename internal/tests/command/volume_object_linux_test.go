//go:build integration

package command

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// An object with two shards is deleted after a snapshot. Once that is restored, the printed advice
// gives each shard its own data back. Then a slave is lost, and its shards restart empty.
func TestVolumes_AnObjectsAdviceWorks(t *testing.T) {
	t.Parallel()
	testenv.Integration(t) // it waits 18 s for slaves
	host := startCluster(t, 1, 2)
	c := &trashCluster{&appsCluster{cluster: host}, "store/db", host.dir + "/slave-*"}
	serveStores(t, meros.Config{Masters: []string{c.seeds}})
	c.awaitOutput("NAME", "get", "store")
	awaitShards := func() (dirs []string) {
		testenv.Eventually(t, "both shards run", func() bool {
			locks, _ := filepath.Glob(c.workDirs + "/volumes/roles/*/*/lock")
			dirs = nil
			for _, lock := range locks {
				dirs = append(dirs, filepath.Dir(lock))
			}
			return len(dirs) == 2 && strings.Contains(c.said("get", "store"), "2/2")
		})
		return dirs
	}
	keyOf := func(dir string) string { return strings.Split(filepath.Base(dir), "~")[2] }
	var followed []string
	follow := func(advice string) {
		var command string
		testenv.Eventually(t, "new advice like "+advice, func() bool {
			command = regexp.MustCompile(advice).FindString(c.said("status"))
			return command != "" && !slices.Contains(followed, command)
		})
		followed = append(followed, command)
		c.sh(0, command)
	}

	c.write("db.yaml", "kind: store\nname: db\nspec: {more: [second], restartOnLoss: true}")
	c.sh(0, "meros apply db.yaml")
	for _, dir := range awaitShards() {
		require.NoError(t, os.WriteFile(dir+"/rows", []byte(keyOf(dir)), 0o644))
	}
	file, restored := filepath.Join(c.dir, "saved"), filepath.Join(c.dir, "restored")
	c.save(file)
	c.sh(0, "meros delete store db --wipe")
	testenv.Eventually(t, "both volumes are in the trash", func() bool { return len(c.entries()) == 2 })

	_, errs, code := runMeros(t, "snapshot", "restore", file, "--work-dir", restored, "--advertise", c.seeds)
	require.Zero(t, code, errs)
	c.masters[c.seeds].kill()
	c.masters[c.seeds] = startNode(t, c.dir, "restored", "master", "--listen", c.seeds, "--work-dir", restored)
	c.resume()
	for range 2 {
		follow(`meros volumes recover \S+\.0`)
	}
	for _, dir := range awaitShards() {
		rows, err := os.ReadFile(dir + "/rows")
		require.NoError(t, err)
		require.Equal(t, keyOf(dir), string(rows))
	}

	lost := regexp.MustCompile(`s-\d+`).FindString(c.said("volumes", "--json"))
	c.sh(0, "meros drain "+lost+" && meros gone "+lost+" --yes")
	follow(`meros volumes ack \S+`)
	testenv.Eventually(t, "the loss is acknowledged", func() bool { return !strings.Contains(c.said("status"), "volume-lost") })
	require.Contains(t, c.sh(0, "meros volumes ack store/db"), "store/db has no unacknowledged loss")
	require.Contains(t, c.sh(1, "meros volumes ack store/other"), "does not exist")
	c.sh(0, "meros delete store db --wipe")
}

// After the snapshot, the object is wiped and starts again on an empty volume. The printed advice
// leads back to the original.
func TestVolumes_AdviceLeadsPastAnEmptyReplacement(t *testing.T) {
	t.Parallel()
	testenv.Integration(t) // it waits 18 s for slaves
	host := startCluster(t, 1, 1)
	c := &trashCluster{&appsCluster{cluster: host}, "store/db", host.dir + "/slave-*"}
	serveStores(t, meros.Config{Masters: []string{c.seeds}})
	c.awaitOutput("NAME", "get", "store")
	advised := func(pattern string) (command string) {
		testenv.Eventually(t, "advice like "+pattern, func() bool {
			command = regexp.MustCompile(pattern).FindString(c.said("status"))
			return command != ""
		})
		return command
	}

	c.write("db.yaml", "kind: store\nname: db\nspec: {}")
	c.sh(0, "meros apply db.yaml")
	c.insert("original")
	file, restored := filepath.Join(c.dir, "saved"), filepath.Join(c.dir, "restored")
	c.save(file)
	require.Contains(t, c.sh(1, "meros volumes delete store/db --dry-run"), "cannot be deleted while task")
	original, _ := c.slip(regexp.MustCompile(`meros delete .* --wipe`).FindString(c.sh(1, "meros volumes delete store/db")))
	c.sh(0, "meros apply db.yaml")
	c.volume()

	_, errs, code := runMeros(t, "snapshot", "restore", file, "--work-dir", restored, "--advertise", c.seeds)
	require.Zero(t, code, errs)
	c.masters[c.seeds].kill()
	c.masters[c.seeds] = startNode(t, c.dir, "restored", "master", "--listen", c.seeds, "--work-dir", restored)
	c.resume()
	require.Contains(t, c.sh(0, advised(`meros volumes --trash`)), original)
	testenv.Eventually(t, "the replacement's task has ended", func() bool { return !strings.Contains(c.said("volumes"), "in-use") })
	c.sh(0, advised(`meros volumes save \S+ FILE`))
	c.slip(advised(`meros volumes delete \S+\.0`))
	offered := c.sh(2, advised(`meros volumes recover \S+\.0`))
	c.sh(0, regexp.MustCompile(`meros volumes recover \S+ `+original).FindString(offered))
	c.awaitServing("original")

	c.slip("meros delete store db --wipe")
	require.Contains(t, c.sh(0, "meros apply --await-data db.yaml && meros volumes delete store/db"), "no longer awaits data")
	c.sh(0, "meros delete store db --wipe")
}
