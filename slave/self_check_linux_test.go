package slave

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

func startChecked(t *testing.T, dir string, change ...func(*Slave)) (*scriptedMaster, *runningSlave) {
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Isolators: []string{"process"}, Leave: true}, change...)
	<-s.Ready()
	return m, s
}

// awaitProblem returns the condition that the slave reports together with a problem.
func (m *scriptedMaster) awaitProblem(code string) message.Condition {
	var pong *message.Pong
	testenv.Eventually(m.t, "the slave reports "+code, func() bool {
		pong = m.pong.Load()
		return pong != nil && slices.ContainsFunc(pong.Problems, func(p offer.Problem) bool { return p.Code == code })
	})
	return pong.Condition
}

func missingProgram(id offer.TaskID) offer.Task {
	task := command(id, "")
	task.Command = &offer.Command{Value: "/no/such/program"}
	return task
}

func TestSelfCheck_AFullDiskFailsOnlyTheTaskThatFilledIt(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	var free atomic.Uint64
	free.Store(4 << 20)
	m, _ := startChecked(t, workDir(t), func(s *Slave) {
		s.collector.space = func(string) workdir.Space { return workdir.Space{Total: 10 << 20, Free: free.Load()} }
	})
	run := func(id offer.TaskID, line string, want offer.State) offer.Status {
		m.send(launch(command(id, line)))
		m.state(id, offer.Running)
		return m.state(id, want)
	}
	run("early", "exit 1", offer.Failed)
	free.Store(0)
	require.Equal(t, message.Unfit, m.awaitProblem("slave-disk-full"))
	require.Equal(t, offer.ReasonDiskFailed, run("victim", "ln -s /usr volume; exit 1", offer.Gone).Reason)
	run("filler", "head -c 1000000 /dev/urandom >file; exit 1", offer.Failed)
	run("lucky", "true", offer.Finished)
	m.send(launch(missingProgram("unstarted")))
	require.Equal(t, offer.ReasonDiskFailed, m.state("unstarted", offer.Dropped).Reason)
}

func TestSelfCheck_ATrialTellsABrokenHostFromBrokenTasks(t *testing.T) {
	t.Parallel()
	for _, third := range []offer.State{offer.Failed, offer.Dropped} {
		dir := workDir(t)
		m, _ := startChecked(t, dir)
		if third == offer.Dropped { // no sandbox can be made
			require.NoError(t, os.RemoveAll(filepath.Join(dir, "slaves")))
			require.NoError(t, os.WriteFile(filepath.Join(dir, "slaves"), nil, 0o600))
		}
		for i, want := range []offer.State{offer.Failed, offer.Failed, third} {
			id := offer.TaskID(rune('a' + i))
			m.send(launch(missingProgram(id)))
			m.state(id, want)
		}
		if third == offer.Dropped {
			require.Equal(t, message.Unfit, m.awaitProblem("slave-cannot-launch"))
		}
	}
}

func TestSelfCheck_APausedOrKilledSupervisorIsReported(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	m, _ := startChecked(t, workDir(t))
	m.send(launch(command("a", "exec sleep 1000")))
	supervisor, err := proctree.Parent(m.state("a", offer.Running).Container.PID)
	require.NoError(t, err)
	require.NoError(t, supervisor.Signal(syscall.SIGSTOP))
	m.awaitProblem("slave-supervisor-paused")
	require.NoError(t, supervisor.Signal(syscall.SIGKILL))
	m.state("a", offer.Gone)
	m.awaitProblem("slave-supervisor-lost")
}

func TestSelfCheck_ARestartDuringADownloadLosesNoSupervisor(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	requested := make(chan struct{}, 1)
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		requested <- struct{}{}
		<-r.Context().Done()
	}))
	t.Cleanup(silent.Close)
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	cfg := Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Isolators: []string{"process"}}
	cfg.Fetch.Allow = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	s := startSlave(t, cfg)
	<-s.Ready()
	task := command("t", "true")
	task.Command.URIs = []offer.URI{{Value: silent.URL + "/file"}}
	m.send(launch(task))
	take(t, "the request", requested)
	s.stop()

	cfg.PingTimeout = 2 * time.Second
	time.Sleep(cfg.PingTimeout) // a younger launch would be repeated
	s = startSlave(t, cfg)
	m.state("t", offer.Gone)
	s.report.SetProblem(offer.Problem{Code: "later", Message: "follows any report of the task's end"})
	m.awaitProblem("later")
	for _, p := range m.pong.Load().Problems {
		require.NotEqual(t, "slave-supervisor-lost", p.Code)
	}
}

func TestSelfCheck_AProblemStaysUntilItIsCleared(t *testing.T) {
	t.Parallel()
	m, s := startChecked(t, workDir(t))
	p := offer.Problem{Code: "example", Message: "has a problem"}
	s.report.SetProblem(p)
	m.awaitProblem(p.Code)
	s.report.ClearProblem(p.Code)
	testenv.Eventually(t, "it clears", func() bool { return !slices.Contains(m.pong.Load().Problems, p) })
}

// The slave is idle, so only its probe can notice.
func TestSelfCheck_AFrozenDiskIsReportedUntilItThaws(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	testenv.Programs(t, "mkfs.ext4", "fsfreeze")
	run := func(argv ...string) {
		out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	image, dir := filepath.Join(t.TempDir(), "disk"), workDir(t)
	run("mkfs.ext4", "-q", image, "64M")
	require.NoError(t, os.MkdirAll(dir, 0o755))
	run("mount", "-o", "loop", image, dir)
	t.Cleanup(func() { run("umount", "-l", dir) })
	m, _ := startChecked(t, dir)
	run("fsfreeze", "-f", dir)
	thaw := sync.OnceFunc(func() { run("fsfreeze", "-u", dir) })
	defer thaw()
	require.Equal(t, message.Stalled, m.awaitProblem("slave-disk-stalled"))
	thaw()
	testenv.Eventually(t, "the stall clears", func() bool { return m.pong.Load().Condition == message.Fit })
}

func TestTotalTaskMemory_LeavesSomeForTheSlave(t *testing.T) {
	for _, c := range [][3]uint64{{8192, 7168, 7168}, {8192, 100, 7168}, {8192, 7680, 7680}, {8192, 9000, 7936}, {400, 400, 200}, {0, 100, 0}} {
		require.EqualValues(t, c[2]<<20, totalTaskMemory(c[0]<<20, c[1]<<20), "%d of %d MiB offered", c[1], c[0])
	}
}
