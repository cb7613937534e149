package clustertest_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestStart_ClustersOfferOtherPorts(t *testing.T) {
	t.Parallel()
	var ports []resource.Ranges
	cfg := clustertest.Config{Configure: func(_ int, cfg *meros.Config) { ports = append(ports, cfg.Slave.Resources.Ports()) }}
	clustertest.Start(t, cfg)
	clustertest.Start(t, cfg).Restart(0)

	require.False(t, ports[0].Intersects(ports[1]))
	require.Equal(t, ports[1], ports[2])
}

// A test binary that times out runs no clean-up.
func TestStart_TasksEndWithTheBinary(t *testing.T) {
	t.Parallel()
	if os.Getenv("TEST_DIES") != "" {
		dieWithATask(t)
	}

	dir := testenv.WorkDir(t)
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "TEST_DIES=1", "TMPDIR="+dir)
	out, _ := child.Output()
	var task proctree.ID
	require.NoError(t, json.Unmarshal(out, &task), "%s", out)
	defer task.Signal(syscall.SIGKILL)

	testenv.Eventually(t, "the task has ended", func() bool { return !task.Alive() })
}

func dieWithATask(t *testing.T) {
	c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) {
		cfg.Slave.Observer.Started = func(_ string, pid int) {
			id, _ := proctree.Identify(pid)
			_ = json.NewEncoder(os.Stdout).Encode(id)
			os.Exit(2)
		}
	}})
	l, err := launcher.New(launcher.Config{})
	require.NoError(t, err)
	require.NoError(t, l.Submit(launcher.Task{Task: offer.Task{ID: "a", Resources: resource.Must("cpus:1;mem:32"), Command: offer.NewCommand("sleep", "600")}}))
	t.Fatal(l.Run(t.Context(), c.Framework("sleeper")))
}
