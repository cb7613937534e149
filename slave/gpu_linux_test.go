//go:build integration

package slave

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/gpu"
	"github.com/meros-project/meros/offer"
)

func TestGPUIsDeniedToATaskThatAskedForNone(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	const major = 60 // reserved for local use: with no driver, an open that is allowed gives ENXIO
	drivers, err := os.ReadFile("/proc/devices")
	require.NoError(t, err)
	require.NotContains(t, string(drivers), "\n 60 ")
	dir := workDir(t)
	node := filepath.Join(filepath.Dir(dir), "gpu0")
	require.NoError(t, unix.Mknod(node, unix.S_IFCHR, int(unix.Mkdev(major, 0))))
	require.NoError(t, os.Chmod(node, 0o666))
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Isolators: []string{"process", "gpu", "cgroup"},
		GPU: gpu.Config{Devices: []string{"only"}, Resolve: func([]string) (gpu.Edits, error) {
			return gpu.Edits{Nodes: []isolation.Device{{Path: node, Major: major}}}, nil
		}}})
	take(t, "a registration", m.register)
	for _, c := range []struct {
		id              offer.TaskID
		resources, want string
	}{
		{"t-1", "cpus:1;mem:64;gpus:1", "only\ncat: " + node + ": No such device or address\n"},
		{"t-2", "cpus:1;mem:64", "\ncat: " + node + ": Operation not permitted\n"},
	} {
		m.send(launch(sized(command(c.id, "echo $MEROS_GPUS; ! cat "+node+" 2>&1"), c.resources)))
		m.state(c.id, offer.Running)
		m.state(c.id, offer.Finished)
		require.Equal(t, c.want, stdoutOf(t, dir, c.id))
	}
}

func TestGPUsThatAppearLateNeedNoRestart(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	const code = "slave-gpus-missing"
	var described atomic.Bool
	dir, network := workDir(t), memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Isolators: []string{"process", "gpu"},
		GPU: gpu.Config{Discover: func() (gpu.Config, error) {
			if !described.Load() {
				return gpu.Config{}, errors.New("no spec")
			}
			return gpu.Config{Devices: []string{"late"}, Resolve: func([]string) (gpu.Edits, error) { return gpu.Edits{}, nil }}, nil
		}}})
	take(t, "a registration", m.register)
	m.send(launch(sized(command("t-1", "echo $MEROS_GPUS"), "cpus:1;mem:64;gpus:1")))
	m.awaitProblem(code)
	described.Store(true)
	m.state("t-1", offer.Running)
	m.state("t-1", offer.Finished)
	require.Equal(t, "late\n", stdoutOf(t, dir, "t-1"))
	testenv.Eventually(t, "the problem clears", func() bool {
		return !slices.ContainsFunc(m.pong.Load().Problems, func(p offer.Problem) bool { return p.Code == code })
	})
}
