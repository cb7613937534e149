package command

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A oneSlave is a master of cluster "prod" and a slave that a test starts as it likes.
type oneSlave struct {
	*cluster
	workDir, address string
}

func startOneMaster(t *testing.T) *oneSlave {
	c := &cluster{t: t, dir: folder(t)}
	addresses := reservePorts(t, 2)
	c.seeds = addresses[0]
	startNode(t, c.dir, "master", "master", "--listen", c.seeds, "--cluster", "prod", "--work-dir", filepath.Join(c.dir, "master"))
	return &oneSlave{cluster: c, workDir: filepath.Join(c.dir, "slave"), address: addresses[1]}
}

func (c *oneSlave) slaveArgs(more ...string) []string {
	return c.args("slave", append([]string{"--listen", c.address, "--work-dir", c.workDir}, more...)...)
}

// start starts the slave and waits until it has registered.
func (c *oneSlave) start(name string, more ...string) *node {
	n := startNode(c.t, c.dir, name, c.slaveArgs(more...)...)
	testenv.Eventually(c.t, name+" has registered", func() bool { return strings.Contains(n.said(), "msg=registered slave=") })
	testenv.Eventually(c.t, "the master lists "+name, func() bool { return len(c.offered()) > 0 }) // its view may lag
	return n
}

// offered returns the resources and attributes of the slaves that the master knows.
func (c *oneSlave) offered() []struct{ Resources, Attributes map[string]any } {
	resp, err := http.Get("http://" + c.seeds + "/slaves")
	require.NoError(c.t, err)
	defer resp.Body.Close()
	var answer struct {
		Slaves []struct{ Resources, Attributes map[string]any }
	}
	require.NoError(c.t, json.NewDecoder(resp.Body).Decode(&answer))
	return answer.Slaves
}

func TestSlaveRestartsWithOtherFlags(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startOneMaster(t)
	refused := func(want string, flags ...string) {
		_, errs, code := runMeros(t, c.slaveArgs(flags...)...)
		require.Equal(t, 1, code, errs)
		require.Contains(t, errs, want)
	}
	refused(`is of cluster "prod" (allowed: "other")`, "--cluster", "other")
	require.Empty(t, c.offered())

	// The first release read "cpus:3;mem:768" as this.
	first := c.start("first", "--cluster", "prod", "--hostname", "127.0.0.1", "--resources", "cpus:3;mem:768;disk:0;ports:[]",
		"--attributes", "rack:r7\nzone:north\n")
	require.Equal(t, map[string]any{"rack": "r7", "zone": "north"}, c.offered()[0].Attributes)
	require.Zero(t, c.offered()[0].Resources["disk"])
	release := filepath.Join(openFolder(t), "release")
	task := background(t, c.args("run", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", "echo up; while [ ! -e "+release+" ]; do sleep 0.05; done; exit 5")...)
	testenv.Eventually(t, "the task runs", func() bool { return task.stdout.String() == "up\n" })
	first.kill()

	refused("--hostname 127.0.0.1", "--hostname", "127.0.0.9")
	refused("--cluster prod", "--hostname", "127.0.0.1", "--cluster", "other")
	file := filepath.Join(t.TempDir(), "resources.json")
	require.NoError(t, os.WriteFile(file, []byte(`[{"name":"cpus","type":"SCALAR","scalar":{"value":3}},
		{"name":"mem","type":"SCALAR","scalar":{"value":768}}]`), 0o600))
	c.start("second", "--hostname", "127.0.0.1", "--resources", "file://"+file)
	testenv.Eventually(t, "the master has the detected resources", func() bool { return c.offered()[0].Resources["ports"] == "[31000-32000]" })
	resources := c.offered()[0].Resources
	require.Equal(t, []any{3.0, 768.0}, []any{resources["cpus"], resources["mem"]})
	require.Positive(t, resources["disk"])
	require.NoError(t, os.WriteFile(release, nil, 0o600))
	require.Equal(t, 5, task.wait(), task.stderr.String())
}

// The slave runs with the special value of every flag, for longer than its timers of 1, 5 and 10 s.
func TestSlaveSpecialFlagValues(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	c := startOneMaster(t)
	s := c.start("slave", "--ready-supervisors", "0", "--task-processes", "0", "--task-disk", "0", "--disk-headroom", "0", "--fetch-cache", "0",
		"--output-files", "0", "--output-size", "1", "--sessions=false", "--disk-enforce=false", "--ports-enforce", "--shared-tmp", "--host-cgroups",
		"--allow-task-calls", "all", "--resources", "", "--attributes", "", "--hostname", "", "--advertise", "", "--isolation", "")
	require.Equal(t, float64(runtime.NumCPU()), c.offered()[0].Resources["cpus"])
	for _, line := range []string{"sleep 11; echo done", "echo done"} {
		out, errs, code := runMeros(t, c.args("run", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", line)...)
		require.Zero(t, code, errs)
		require.Equal(t, "done\n", out)
	}
	s.signal(syscall.SIGTERM)
	require.Zero(t, s.exit())
	require.NotContains(t, s.said(), "level=ERROR")
}

func TestDevGivesEachTaskItsOwnTmp(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	hosts, err := os.CreateTemp("/tmp", "meros-test-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.Remove(hosts.Name())) })
	require.NoError(t, hosts.Close())
	dir, addresses := folder(t), reservePorts(t, 2)
	dev := startNodeWithEnv(t, []string{"TMPDIR="}, dir, "dev", "dev", "--listen", addresses[0], "--slave-listen", addresses[1])
	t.Cleanup(func() { // so that it removes its directory also after a failure
		_ = dev.cmd.Process.Signal(os.Interrupt)
		select {
		case <-dev.process.Done():
		case <-time.After(testenv.Timeout):
		}
	})
	out, errs, code := runMeros(t, "run", "--master", addresses[0], "--cpus", "0.1", "--mem", "32", "--", "sh", "-c",
		"touch /tmp/a /var/tmp/b; echo /tmp/* /var/tmp/* /var/cache/$(grep -o 'meros-dev-[0-9]*' /proc/self/mountinfo | head -n 1)")
	require.Zero(t, code, errs)
	seen := strings.Fields(out)
	require.Equal(t, []string{"/tmp/a", "/var/tmp/b"}, seen[:len(seen)-1])
	require.DirExists(t, seen[2])
	dev.signal(os.Interrupt)
	require.Zero(t, dev.exit())
	require.NoDirExists(t, seen[2])
}
