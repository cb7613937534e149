//go:build integration

package programs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A place is a slave, and one of its networks.
type place struct{ slave, network string }

// The slaves have the default isolation, but for the flags of start.
const (
	rootSlave     = "s1"
	rootlessSlave = "s2"
	tracingSlave  = "s3"
)

var places = map[string]place{
	"host":     {rootSlave, "host"},
	"bridge":   {rootSlave, "bridge"},
	"none":     {rootSlave, "none"},
	"rootless": {rootlessSlave, "host"},
	"traced":   {tracingSlave, "host"},
}

// TestPrograms_Sample runs each case of testdata/programs.sh in the places that it names.
func TestPrograms_Sample(t *testing.T) {
	runPrograms(t, strings.Fields)
}

// TestPrograms_OtherPlaces runs what the sample leaves out. .ci/run keeps it for --slow.
func TestPrograms_OtherPlaces(t *testing.T) {
	runPrograms(t, func(sample string) []string {
		return slices.DeleteFunc([]string{"host", "bridge", "rootless"}, func(name string) bool { return strings.Contains(sample, name) })
	})
}

func runPrograms(t *testing.T, placesFor func(sample string) []string) {
	c := start(t)
	text, err := os.ReadFile("testdata/programs.sh")
	require.NoError(t, err)
	parts := strings.Split(string(text), "\n### ")
	for _, part := range parts[1:] {
		heading, script, _ := strings.Cut(part, "\n")
		name, sample, _ := strings.Cut(heading, " ")
		for _, where := range placesFor(sample) {
			t.Run(name+"-"+where, func(t *testing.T) {
				t.Parallel()
				runScript(t, c, name, places[where], parts[0]+"\n"+script)
			})
		}
	}
	for _, where := range placesFor("host") {
		t.Run("postgres-"+where, func(t *testing.T) {
			t.Parallel()
			runPostgres(t, c, where)
		})
	}
}

func runScript(t *testing.T, c *shopcluster.Cluster, name string, p place, script string) {
	limited, traced := "LIMITED=yes", "TRACED=no"
	switch p.slave {
	case rootlessSlave:
		limited = "LIMITED="
	case tracingSlave:
		traced = "TRACED=yes"
	}
	args := []string{"run", "--cpus", "1", "--mem", "1024", "--on", "hostname=" + p.slave, "--network", p.network, "--env", limited, "--env", traced}
	if name == "venv" {
		args = append(args, "--uri", "file://"+c.Path("files/venv.tar")+",extract")
	}

	_, err := c.Meros(t.Context(), "", append(args, "--", "bash", "-Eec", script)...)
	if err != nil {
		t.Fatal(strings.Replace(err.Error(), script, "SCRIPT", 1))
	}
}

// postgresApp is healthy once a query has worked. It takes its name, the directory of PostgreSQL's
// programs, its slave and its network.
const postgresApp = `
id: /postgres-%s
env: {PATH: "%s:/usr/bin:/bin"}
cmd: initdb -D data && exec postgres -D data -k $TMPDIR
cpus: 1
mem: 256
constraints: [[hostname, IS, %s]]
networks: [{mode: %s}]
healthChecks:
  - {protocol: COMMAND, command: {value: "psql -h 127.0.0.1 -d postgres -c 'select 1'"}, delaySeconds: 0, intervalSeconds: 1}
container:
  type: MESOS
  volumes: [{containerPath: data, mode: RW, persistent: {size: 200}}]
`

func runPostgres(t *testing.T, c *shopcluster.Cluster, where string) {
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	require.NotEmpty(t, servers, "PostgreSQL is missing: run .ci/install")
	p := places[where]
	mode := map[string]string{"host": "host", "bridge": "container/bridge"}[p.network]
	_, err := c.Meros(t.Context(), fmt.Sprintf(postgresApp, where, filepath.Dir(servers[0]), p.slave, mode), "apply", "-")
	require.NoError(t, err)
}

func start(t *testing.T) *shopcluster.Cluster {
	testenv.Root(t)
	work, err := os.MkdirTemp("/var/lib", "meros-programs-") // below /tmp, tasks would share that directory
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(work)) })
	require.NoError(t, os.Chmod(work, 0o755))

	c := newCluster(t)
	files := c.Path("files")
	harness.MustOutput(t, exec.Command("/usr/bin/python3", "-m", "venv", "--without-pip", files+"/venv"))
	harness.MustOutput(t, exec.Command("tar", "-C", files, "-cf", files+"/venv.tar", "venv"))
	harness.MustOutput(t, exec.Command("install", "-d", "-o", "nobody", filepath.Join(work, rootlessSlave)))

	c.SlaveFlags = []string{"--fetch-files", files, "--resources", "cpus:64;mem:65536;disk:4096"}
	c.Command = func(name string, args []string) []string {
		if slices.Contains(c.Slaves, name) {
			args[slices.Index(args, "--work-dir")+1] = filepath.Join(work, name)
		}
		switch name {
		case rootSlave:
			return append(args, "--bridge", "172.30.0.0/24")
		case rootlessSlave:
			args = args[:slices.Index(args, "--discovery")]
			return slices.Concat([]string{"setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "env", "-C", "/", "HOME=/nonexistent"},
				args, c.SlaveFlags, []string{"--insecure"})
		case tracingSlave:
			return append(args, "--allow-task-calls", "ptrace")
		}
		return args
	}
	runNodes(t, c)
	return c
}

func newCluster(t *testing.T) *shopcluster.Cluster {
	testenv.Root(t)
	t.Parallel()
	c, err := shopcluster.New(harness.New(t), 1, 3)
	require.NoError(t, err)
	require.NoError(t, harness.BuildMeros(t.Context(), c.Path("meros")))
	c.Programs = shopcluster.ProgramAt(c.Path("meros"))
	return c
}

func runNodes(t *testing.T, c *shopcluster.Cluster) {
	for _, name := range slices.Concat(c.Masters, c.Slaves, []string{"marathon"}) {
		require.NoError(t, c.Run(name))
	}
	require.NoError(t, c.AwaitRegistered(t.Context()))
}
