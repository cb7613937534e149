package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// said returns all output of a command that succeeds.
func (c *cluster) said(args ...string) string {
	c.t.Helper()
	out, errs, code := runMeros(c.t, append(args, "--master", c.seeds)...)
	require.Zero(c.t, code, out+errs)
	return out + errs
}

// awaitOutput repeats a command until it prints a text.
func (c *cluster) awaitOutput(want string, args ...string) {
	c.t.Helper()
	testenv.Eventually(c.t, want, func() bool {
		out, _, _ := runMeros(c.t, append(args, "--master", c.seeds)...)
		return strings.Contains(out, want)
	})
}

// A volume with attributes and a sparse file is moved, saved, restored, filled and deleted.
func TestVolumes_KeepAttributesAndHoles(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	c := startCluster(t, 1, 2)
	startNode(t, c.dir, "marathon", "marathon", "--http", reservePorts(t, 1)[0], "--master", c.seeds, "--role", "db")
	c.awaitOutput("[", "apps", "--json")
	testenv.Eventually(t, "two slaves", func() bool { return len(c.slaveIDs()) == 2 })
	const common = `"cpus": 0.1, "mem": 32, "cmd": "exec sleep 600", "labels": {"MARATHON_SINGLE_INSTANCE_APP": "true"},
		"upgradeStrategy": {"minimumHealthCapacity": 0, "maximumOverCapacity": 0, "minUptimeSeconds": 0}`
	require.Contains(t, c.said("apply", "--dry-run", writeTempFile(t, `{"id": "/one", `+common+`}`)), "/one runs twice")
	require.NotContains(t, c.said("apply", writeTempFile(t, `{"id": "/db", `+common+`,
		"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 2}}]}}`)), "runs twice")
	volume := func() string {
		var found []string
		testenv.Eventually(t, "one volume", func() bool {
			found, _ = filepath.Glob(c.dir + "/*/volumes/roles/db/*")
			return len(found) == 1
		})
		return found[0]
	}
	first := volume()
	require.NoError(t, os.WriteFile(first+"/index", []byte("head"), 0o444))
	require.NoError(t, os.Truncate(first+"/index", 100<<20))
	require.NoError(t, syscall.Setxattr(first+"/index", "trusted.mark", []byte("x"), 0))
	for _, name := range []string{"/", "/index"} {
		require.NoError(t, syscall.Setxattr(first+name, "user.type", []byte("text"), 0))
	}
	requireWhole := func() {
		dir, value := volume(), make([]byte, 4)
		require.NotEqual(t, first, dir)
		for _, name := range []string{"/", "/index"} {
			_, err := syscall.Getxattr(dir+name, "user.type", value)
			require.NoError(t, err)
			require.Equal(t, "text", string(value))
		}
		var st syscall.Stat_t
		require.NoError(t, syscall.Stat(dir+"/index", &st))
		require.EqualValues(t, 100<<20, st.Size)
		require.Less(t, st.Blocks, int64(1000))
	}

	other := "s-1"
	if strings.Contains(c.said("volumes", "--json"), `"s-1"`) {
		other = "s-2"
	}
	require.Regexp(t, `(?s)^{.*"slave_id": "`+other+`".*"trusted.mark" of "index"`, c.said("volumes", "move", "/db", other, "--json"))
	requireWhole()

	saved := filepath.Join(c.dir, "saved.tar")
	c.said("volumes", "save", "/db", saved, "--live")
	require.NoError(t, exec.CommandContext(t.Context(), "gzip", "-k", saved).Run())
	require.NoError(t, os.Truncate(saved, 4096))
	_, errs, code := runMeros(t, "volumes", "restore", "/db", saved, "--master", c.seeds)
	require.Equal(t, 1, code)
	require.Regexp(t, "nothing was changed: .*cut off", errs)
	require.NotContains(t, errs, "stopping")
	require.NoError(t, os.Remove(volume()+"/index"))
	require.Regexp(t, `^{\s+"copied_bytes": [1-9]`, c.said("volumes", "restore", "/db", saved+".gz", "--json"))
	requireWhole()

	require.NoError(t, os.WriteFile(volume()+"/rows", make([]byte, 1900<<10), 0o600))
	id := filepath.Base(volume())
	c.awaitOutput("nearly full volume: "+id+" of /db", "status")
	require.Contains(t, c.said("apps", "delete", "/db"), "destroys volume "+id)
}

// A job that finished after the save is cancelled before it can run again.
func TestSnapshot_RestoresTheBatchQueuePaused(t *testing.T) {
	t.Parallel()
	testenv.Integration(t) // it waits 15 s for slaves
	c := startCluster(t, 1, 1)
	runs := filepath.Join(openFolder(t), "runs")
	submit := func(name string, flags ...string) {
		_, errs, code := runMeros(t, c.args("submit", append(flags, "--name", name, "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", "echo "+name+" >>"+runs)...)...)
		require.Zero(t, code, errs)
	}
	c.awaitOutput("s-1", "slaves")
	c.said("deactivate", "s-1")
	submit("done")
	file, restored := filepath.Join(c.dir, "saved"), filepath.Join(c.dir, "restored")
	c.save(file)
	c.said("reactivate", "s-1")
	c.said("batch", "wait", "done")

	_, errs, code := runMeros(t, "snapshot", "restore", file, "--pause-batch", "--work-dir", restored, "--advertise", c.seeds)
	require.Zero(t, code, errs)
	restart := func(name string) {
		c.masters[c.seeds].kill()
		c.masters[c.seeds] = startNode(t, c.dir, name, "master", "--listen", c.seeds, "--work-dir", restored)
		c.awaitOutput("is paused", "status")
	}
	restart("first")
	c.resume()
	c.said("reactivate", "s-1")
	submit("new")
	restart("second") // the pause outlasts a commit and a failover
	c.said("batch", "cancel", "done")
	c.said("batch", "resume")
	c.said("batch", "wait", "new")
	text, err := os.ReadFile(runs)
	require.NoError(t, err)
	require.Equal(t, "done\nnew\n", string(text))
	require.NotContains(t, c.said("status"), "is paused")
}
