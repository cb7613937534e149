package slave

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// failingProcess is a process isolator that can start nothing.
type failingProcess struct {
	*process.Isolator
	err error
}

func (f failingProcess) Prepare(context.Context, *isolation.Spec, *isolation.Plan) error {
	return f.err
}

func TestTrialLaunch_OnlyALastingFaultStopsTheSlave(t *testing.T) {
	t.Parallel()
	for cause, stops := range map[error]bool{
		errors.New("chown: operation not permitted"):                true,
		fmt.Errorf("sandbox: %w", syscall.ENOSPC):                   false,
		offer.Refuse(offer.ReasonForbidden, "not the default user"): false,
	} {
		network := memtransport.New()
		m := newMaster(t, network, "master:5050", 1)
		s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, ReadySupervisors: -1,
			Isolation: isolation.Chain{failingProcess{process.New(process.Config{}), cause}}})
		if stops {
			require.ErrorContains(t, take(t, "the end of Run", s.done), cause.Error())
			require.Empty(t, m.register)
			continue
		}
		take(t, "a registration", m.register)
		s.stop()
	}
}

func TestTrialLaunch_CanBeSkipped(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, SkipTrialLaunch: true,
		Isolation: isolation.Chain{failingProcess{process.New(process.Config{}), errors.New("a lasting fault")}}})
	take(t, "a registration", m.register)
}

func TestTrialLaunch_RootWithoutCapabilities(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	testenv.Programs(t, "setpriv")
	m := newMaster(t, transport.TCP(), "127.0.0.1:0", 1)
	child := func(env ...string) *exec.Cmd {
		cmd := testenv.Child(append(env, "MEROS_TEST_SLAVE="+workDir(t), "MEROS_TEST_MASTER="+m.address)...)
		setpriv, err := exec.LookPath("setpriv")
		require.NoError(t, err)
		cmd.Args = append([]string{setpriv, "--bounding-set=-all", "--inh-caps=-all", cmd.Path}, cmd.Args[1:]...)
		cmd.Path = setpriv
		return cmd
	}
	out, err := child().CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "lacks CAP_CHOWN")
	require.Contains(t, string(out), "--allow-root-tasks")
	require.Empty(t, m.register)

	allowed := child("MEROS_TEST_ALLOW_ROOT=1")
	require.NoError(t, allowed.Start())
	t.Cleanup(func() {
		_ = allowed.Process.Kill()
		_ = allowed.Wait()
	})
	take(t, "a registration", m.register)
	m.send(launch(command("t-1", `test "$(id -u)" = 0`)))
	m.state("t-1", offer.Running)
	m.state("t-1", offer.Finished)
}

// In /dev/shm, only a task with an image can see its sandbox.
func TestTrialLaunch_WorkDirInSharedMemory(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	dir, err := os.MkdirTemp("/dev/shm", "ms")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	cfg := Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, ReadySupervisors: -1}
	require.ErrorContains(t, take(t, "the end of Run", startSlave(t, cfg).done), "cannot start tasks on this host")

	cfg.Image = image.Config{Store: image.StoreConfig{Folders: []string{t.TempDir()}}}
	s := startSlave(t, cfg)
	take(t, "a registration", m.register)
	s.stop()
}
