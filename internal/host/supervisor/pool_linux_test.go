package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/function"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// openPool starts a runner whose supervisors take so many containers.
func (b *bench) openPool(capacity, ready int) {
	require.NoError(b.t, b.r.Close())
	b.r = New(Config{Dir: b.runtime, Isolation: chainOf(process.Config{}), Ready: ready})
	b.r.pool.capacity, b.r.pool.idleTimeout = capacity, time.Millisecond
	require.NoError(b.t, b.r.Open(nil, func(ev isolation.Event) { b.events <- ev }))
	testenv.Eventually(b.t, "the reserve is there", func() bool { return b.r.Ready() >= ready })
}

// supervisors returns those that take containers.
func (b *bench) supervisors() (ids []proctree.ID) {
	b.r.pool.mu.Lock()
	defer b.r.pool.mu.Unlock()
	for _, s := range b.r.pool.all {
		id, err := proctree.Identify(s.process.Pid)
		require.NoError(b.t, err)
		ids = append(ids, id)
	}
	return ids
}

// freeze stops a process.
func (b *bench) freeze(id proctree.ID) {
	require.NoError(b.t, id.Signal(syscall.SIGSTOP))
	testenv.Eventually(b.t, "it has stopped", func() bool { return stopped(id.PID) })
}

// awaitAssignment waits until container id has a place in a supervisor.
func (b *bench) awaitAssignment(id string) {
	testenv.Eventually(b.t, "the slave listens for it", func() bool { return count(b.t, filepath.Join(b.r.dir(id), socketFile)) == 1 })
}

// kinds makes a spec into each kind of task.
var kinds = map[string]func(*isolation.Spec){
	"command":  func(*isolation.Spec) {},
	"function": func(s *isolation.Spec) { s.Command, s.Function = nil, "wait" },
	"leased":   func(s *isolation.Spec) { s.Lease, s.LeaseUntil = time.Hour, process.Clock()+time.Hour },
	"tied":     func(s *isolation.Spec) { s.Tied = true },
	"stdin":    func(s *isolation.Spec) { s.Streams = &offer.Streams{Stdin: true} },
	"terminal": func(s *isolation.Spec) {
		s.Streams = &offer.Streams{Terminal: &offer.TerminalSize{Rows: 24, Columns: 80}}
	},
}

func TestEveryKindOfTaskSharesOneSupervisorAndLeavesNothingInIt(t *testing.T) {
	t.Parallel()
	testenv.Root(t) // to list the descriptors of a process that is not dumpable
	b := newBench(t)
	b.openPool(maxContainers, 1)
	supervisor := b.supervisors()[0].PID
	descriptors := func() int { return count(t, "/proc/"+strconv.Itoa(supervisor)+"/fd/*") }
	b.r.Start(b.spec("first", untilStopped), false)
	b.started("first")
	before := descriptors()
	for id, change := range kinds {
		spec := b.spec(id, "exec sleep 1000")
		change(spec)
		b.r.Start(spec, false)
		require.Equal(t, supervisor, b.supervisorOf(b.started(id)), id)
		out, _, _ := b.exec(id, shell("echo $MESOS_TASK_ID"))
		require.Equal(t, "t-"+id+"\n", out)
	}
	for id := range kinds {
		b.r.Kill(id, true)
		require.Equal(t, offer.Exit{Signal: 9}, b.exited(id).Exit)
	}
	for id, spoil := range map[string]func(*isolation.Spec){
		"no program": func(s *isolation.Spec) { s.Command = &offer.Command{Value: "no-such-program"} },
		"no stderr":  func(s *isolation.Spec) { require.NoError(t, os.Mkdir(filepath.Join(s.Sandbox, "stderr"), 0o700)) },
	} {
		spec := b.spec(id, "true")
		kinds["leased"](spec)
		kinds["stdin"](spec)
		spoil(spec)
		b.r.Start(spec, false)
		require.Equal(t, isolation.StartFailed, b.next().Kind, id)
	}
	testenv.Eventually(t, "the supervisor has closed everything", func() bool { return descriptors() <= before })
	b.stop("first")
	require.True(t, b.exited("first").Exit.Success())
}

func TestADeadSupervisorLosesOnlyItsOwnContainers(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.openPool(2, 0)
	var supervisors []int
	for _, id := range []string{"a", "b", "c"} {
		b.r.Start(b.spec(id, untilStopped+"exit 7"), false)
		supervisors = append(supervisors, b.supervisorOf(b.started(id)))
	}
	require.Equal(t, supervisors[0], supervisors[1])
	require.NotEqual(t, supervisors[0], supervisors[2])
	require.NoError(t, syscall.Kill(supervisors[0], syscall.SIGKILL))
	var lost []string
	for range 2 {
		ev := b.next()
		require.False(t, ev.Known)
		require.Equal(t, "the task's supervisor ended without a result", ev.Message)
		lost = append(lost, ev.Container)
	}
	require.ElementsMatch(t, []string{"a", "b"}, lost)
	b.stop("c")
	require.Equal(t, offer.Exit{Code: 7}, b.exited("c").Exit)
	testenv.Eventually(t, "an idle supervisor ends", func() bool { return count(t, "/proc/"+strconv.Itoa(supervisors[2])) == 0 })
}

func TestTheReserveIsKeptAndEndsWithTheSlave(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.openPool(2, 2)
	b.r.Start(b.spec("a", untilStopped+"exit 7"), false)
	b.started("a")
	all := b.supervisors()
	require.Len(t, all, 2)
	require.Equal(t, 3, b.r.Ready())
	b.restart("a")
	require.Zero(t, count(t, "/proc/"+strconv.Itoa(all[1].PID)), "not even a zombie is left")
	b.r.Adopt("a")
	b.started("a")
	b.stop("a")
	require.Equal(t, offer.Exit{Code: 7}, b.exited("a").Exit)
	testenv.Eventually(t, "a supervisor of an earlier run ends with its last container", func() bool { return !all[0].Alive() })
}

func TestASupervisorThatDiesBeforeItsClaimIsReplaced(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.openPool(maxContainers, 1)
	first := b.supervisors()[0]
	b.freeze(first)
	b.r.Start(b.spec("a", "echo ran; exit 3"), false)
	b.awaitAssignment("a")
	require.NoError(t, first.Signal(syscall.SIGKILL))
	b.started("a")
	require.Equal(t, 3, b.exited("a").Exit.Code)
	require.Equal(t, "ran\n", b.output("a", "stdout"))
}

// The supervisor reads its assignment only after the slave that sent it has gone.
func TestALateSupervisorAndARestartedSlaveStartATaskOnce(t *testing.T) {
	t.Parallel()
	for _, supervisorWins := range []bool{true, false} {
		b := newBench(t)
		b.openPool(maxContainers, 1)
		late := b.supervisors()[0]
		b.freeze(late)
		spec := b.spec("a", "echo ran; "+untilStopped)
		c, _ := b.r.add("a", b.r.dir("a"))
		c.spec = spec
		require.NoError(t, os.MkdirAll(c.dir, 0o700))
		plan, err := c.prepare()
		require.NoError(t, err)
		c.supervisor, err = b.r.pool.acquire(false)
		require.NoError(t, err)
		conn, err := c.assign(1, plan)
		require.NoError(t, err)
		require.NoError(t, conn.Close())
		b.restart("a")
		if supervisorWins {
			require.NoError(t, late.Signal(syscall.SIGCONT))
			testenv.Eventually(t, "it has claimed the run", func() bool { return count(t, claimPath(c.dir, 1)) == 1 })
		}
		b.r.Start(spec, true)
		require.Equal(t, supervisorWins, b.supervisorOf(b.started("a")) == late.PID)
		require.NoError(t, late.Signal(syscall.SIGCONT))
		b.stop("a")
		require.True(t, b.exited("a").Exit.Success())
		testenv.Eventually(t, "the late supervisor ends", func() bool { return !late.Alive() })
		require.Equal(t, "ran\n", b.output("a", "stdout"))
	}
}

func TestAStuckSupervisorIsPassedOver(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	b := newBench(t)
	b.r.Start(b.spec("a", untilStopped+"exit 7"), false)
	b.started("a")
	stuck := b.supervisors()[0]
	b.freeze(stuck)
	b.r.claimTimeout = 3 * time.Second
	b.r.Start(b.spec("b", "echo ran"), false)
	b.started("b")
	require.True(t, b.exited("b").Exit.Success())
	require.NoError(t, stuck.Signal(syscall.SIGCONT))
	b.restart("a") // does not wait for the discarded supervisor
	b.r.Adopt("a")
	b.stop("a")
	require.Equal(t, offer.Exit{Code: 7}, b.exitedAfterAll("a").Exit)
	testenv.Eventually(t, "it ends", func() bool { return !stuck.Alive() })
	require.Equal(t, "ran\n", b.output("b", "stdout"))
}

// TestWhatHoldsWithoutNamespacesHoldsWithThem runs the other half.
func TestSIGTERMToASupervisorStopsOnlyTasksThatCannotHaveSentIt(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	b := newBench(t)
	b.r.Start(b.spec("a", "trap 'exit 5' TERM; echo up; "+untilStopped+"exit 7"), false)
	supervisor := b.supervisorOf(b.started("a"))
	b.printed("a", "up\n")
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGABRT, syscall.SIGTERM} {
		require.NoError(t, syscall.Kill(supervisor, sig))
	}
	if os.Getenv(apartVariable) != "" {
		ev := b.exited("a")
		require.False(t, ev.Known)
		require.Contains(t, ev.Message, "exited with status 5")
		return
	}
	b.exec("a", shell("true")) // the supervisor has had time for the signals
	b.stop("a")
	require.Equal(t, offer.Exit{Code: 7}, b.exited("a").Exit)
}

func TestATaskWhoseMainThreadHasExitedCanBeEntered(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	spec := b.spec("a", "")
	spec.Function = "exit-main-thread"
	b.r.Start(spec, false)
	pid := b.started("a")
	testenv.Eventually(t, "its main thread has exited", func() bool { _, err := proctree.Identify(pid); return err != nil })
	out, _, _ := b.exec("a", shell("echo inside"))
	require.Equal(t, "inside\n", out)
	b.r.Kill("a", true)
	require.True(t, b.exited("a").Known)
}

func init() {
	if len(os.Args) == 2 && os.Args[1] == "exit-main-thread" {
		runtime.LockOSThread() // main stays on the main thread
	}
	testFuncs["exit-main-thread"] = func(context.Context, function.Task) error {
		go time.Sleep(time.Hour)
		_, _, errno := syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0)
		return errno
	}
}

func TestOutputIsReadToItsEndAfterTheDeadline(t *testing.T) {
	t.Parallel()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer closeFiles(r, w)
	want := strings.Repeat("x", 3*minReadBytes)
	_, err = w.WriteString(want)
	require.NoError(t, err)
	require.NoError(t, r.SetReadDeadline(time.Now().Add(-time.Second)))
	got := ""
	readOutput(r, maxReadBytes, func(b []byte) bool { got += string(b); return true })
	require.Equal(t, want, got)
}

// startDaemon starts a container whose task leaves an orphan, in a session of its own.
func (b *bench) startDaemon(id, wrapper string) proctree.ID {
	b.r.Start(b.spec(id, "("+wrapper+" setsid sh -c 'echo $$; exec sleep 1000 >/dev/null 2>&1' &); "+untilStopped), false)
	b.started(id)
	testenv.Eventually(b.t, "the daemon runs", func() bool { return strings.HasSuffix(b.output(id, "stdout"), "\n") })
	pid, err := strconv.Atoi(strings.TrimSpace(b.output(id, "stdout")))
	require.NoError(b.t, err)
	daemon, err := proctree.Identify(pid)
	require.NoError(b.t, err)
	return daemon
}

func TestEachContainerKillsOnlyItsOwnOrphans(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	daemons := map[string]proctree.ID{"a": b.startDaemon("a", "env -i"), "b": b.startDaemon("b", "env -i"), "c": b.startDaemon("c", "env -i")}
	b.stop("a")
	require.True(t, b.exited("a").Exit.Success())
	require.False(t, daemons["a"].Alive())
	b.r.Kill("b", false)
	b.exited("b")
	require.False(t, daemons["b"].Alive())
	require.True(t, daemons["c"].Alive())
	b.r.Kill("c", true)
	b.exited("c")
	require.False(t, daemons["c"].Alive())
}

func TestOrphansWithoutATagAreKilledToo(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "prlimit")
	b := newBench(t)
	hidden := b.startDaemon("hidden", "env -i prlimit --locks=100:")
	testenv.Eventually(t, "the next task is younger", func() bool { return process.Clock() > time.Duration(hidden.Start+1)*10*time.Millisecond })
	younger := b.startDaemon("younger", "env -i prlimit --locks=100:")
	marked := b.startDaemon("marked", "prlimit --locks=100:")
	b.stop("marked")
	b.exited("marked")
	require.False(t, marked.Alive())
	b.stop("hidden")
	b.exited("hidden")
	testenv.Eventually(t, "no running task can have started it", func() bool { return !hidden.Alive() })
	require.True(t, younger.Alive())
	b.stop("younger")
	b.exited("younger")
	testenv.Eventually(t, "the last one is killed", func() bool { return !younger.Alive() })
}

// A FUSE mount whose server never answers stands for a dead NFS server.
func TestAStartThatBlocksInItsMountsCanBeKilled(t *testing.T) {
	dead := t.TempDir()
	b := newApart(t, namespace.Config{})
	server, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skip("needs FUSE")
	}
	require.NoError(t, syscall.Mount("dead", dead, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", server.Fd())))
	defer func() { require.NoError(t, errors.Join(server.Close(), syscall.Unmount(dead, syscall.MNT_DETACH))) }()
	b.apart(process.Config{}, namespace.Config{}, &planner{change: func(_ *isolation.Spec, plan *isolation.Plan) error {
		plan.Mounts = []isolation.Mount{{Field: "volume", Source: filepath.Join(dead, "x"), Target: "x"}}
		return nil
	}})
	b.r.Start(b.spec("a", "echo ran"), false)
	testenv.Eventually(t, "it is claimed", func() bool { return count(t, claimPath(b.r.dir("a"), 1)) == 1 })
	b.r.Kill("a", false)
	ev := b.next()
	require.Equal(t, isolation.StartFailed, ev.Kind)
	require.Equal(t, offer.ReasonTaskKilledDuringLaunch, ev.Reason)
}
