//go:build amd64 && !meros_debug

package supervisor

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// isMinder reports whether a supervisor is a fork that only makes system calls: a program of Go has several threads.
func isMinder(t *testing.T, pid int) bool {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	require.NoError(t, err)
	return strings.Contains(string(text), "\nThreads:\t1\n")
}

// nurseryOf is the process that forks minders.
func (b *bench) nurseryOf() process.ID {
	b.r.nursery.mu.Lock()
	defer b.r.nursery.mu.Unlock()
	id, err := process.Identify(b.r.nursery.process.Pid)
	require.NoError(b.t, err)
	return id
}

// Not parallel: another test's fork would keep the old connection open until it executes, and a
// minder with two connections grows up.
func TestAMinderSeesAnOrdinaryTaskToItsEndAlsoWithoutTheSlave(t *testing.T) {
	b := newBench(t)
	b.r.Start(b.spec("a", "echo out; echo err >&2; "+untilStopped+"echo last; exit 7"), false)
	pid := b.started("a")
	minder := b.supervisorOf(pid)
	require.True(t, isMinder(t, minder))
	for range 2 {
		b.restart("a")
		b.r.Adopt("a")
		require.Equal(t, pid, b.started("a"))
		require.True(t, isMinder(t, minder), "a slave that comes back is nothing that a minder could not do")
	}
	require.NoError(t, b.r.Close())
	b.stop("a")
	testenv.Eventually(t, "the end is written down", func() bool { return readRecord(b.r.dir("a"), exitRecord, &report{}) == nil })
	b.open([]string{"a"})
	b.r.Adopt("a")
	require.Equal(t, offer.Exit{Code: 7}, b.exitedAfterAll("a").Exit)
	require.Equal(t, "out\nlast\n", b.output("a", "stdout"))
	require.Equal(t, "err\n", b.output("a", "stderr"))
}

// Not parallel: another test's fork would keep the task's output pipe open until it executes, and a
// minder whose pipe outlives the task grows up.
func TestAMinderWritesDownEveryExitStatus(t *testing.T) {
	b := newBench(t)
	for line, want := range map[string]offer.Exit{"exit 0": {}, "exit 9": {Code: 9}, "exit 10": {Code: 10}, "exit 255": {Code: 255},
		"kill -KILL $$": {Signal: 9}, "kill -TERM $$": {Signal: 15}} {
		b.r.Start(b.spec(line, line), false)
		b.started(line)
		require.Equal(t, want, b.exited(line).Exit, line)
		text, err := os.ReadFile(runPath(b.r.dir(line)))
		require.NoError(t, err)
		require.True(t, bytes.HasSuffix(text, []byte("  }}\n")) || bytes.HasSuffix(text, []byte(" }}\n")), "by a minder: %s", text)
	}
}

func TestAMinderThatHasMoreToDoGrowsUp(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	for name, ask := range map[string]func(id string){
		"a session": func(id string) {
			var out bytes.Buffer
			s, err := b.r.Exec(t.Context(), id, isolation.ExecSpec{Command: offer.Command{Shell: true, Value: "echo hello"}, Stdout: &out})
			require.NoError(t, err)
			exit, err := s.Wait()
			require.NoError(t, err)
			require.True(t, exit.Success())
			require.Equal(t, "hello\n", out.String())
		},
		"much output": func(id string) {
			require.NoError(t, os.WriteFile(filepath.Join(b.base, "sandbox-"+id, "print"), nil, 0o644))
			testenv.Eventually(t, "a file is full", func() bool { return len(b.output(id, "stdout.1")) > 0 })
		},
	} {
		spec := b.spec(name, `printf early; while [ ! -e stop ]; do if [ -e print ]; then head -c 9000 /dev/zero | tr '\0' 'x'; fi; sleep 0.02; done; exit 3`)
		spec.Streams = &offer.Streams{OutputBytes: 8192}
		b.r.Start(spec, false)
		pid := b.started(name)
		supervisor := b.supervisorOf(pid)
		require.True(t, isMinder(t, supervisor), name)
		ask(name)
		require.Equal(t, supervisor, b.supervisorOf(pid), "%s: it is the same process", name)
		require.False(t, isMinder(t, supervisor), name)
		b.stop(name)
		require.Equal(t, offer.Exit{Code: 3}, b.exited(name).Exit, name)
		if name == "a session" {
			require.Equal(t, "early", b.output(name, "stdout"))
		}
	}
}

func TestAGrownMinderKnowsHowTheTaskHasEndedAndEndsTheRest(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.r.Start(b.spec("a", "(setsid sh -c 'trap \"\" TERM; while :; do sleep 1; done' &); echo out; exit 5"), false)
	b.started("a")
	require.Equal(t, offer.Exit{Code: 5}, b.exited("a").Exit)
	require.Zero(t, process.KillMarked(mark(b.r.dir("a"))))
	require.Equal(t, "out\n", b.output("a", "stdout"))
}

func TestAHostThatShutsDownAsksTheTaskOfAMinderToEnd(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.r.Start(b.spec("a", "trap 'exit 5' TERM; echo up; while :; do sleep 0.02; done"), false)
	minder := b.supervisorOf(b.started("a"))
	testenv.Eventually(t, "it is up", func() bool { return b.output("a", "stdout") == "up\n" })
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM} {
		require.NoError(t, syscall.Kill(minder, sig))
	}
	require.Equal(t, offer.Exit{Code: 5}, b.exited("a").Exit)
}

func TestTheEndOfTheNurseryIsNotThatOfItsMinders(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.r.Start(b.spec("a", untilStopped+"exit 7"), false)
	b.started("a")
	first := b.nurseryOf()
	require.NoError(t, first.Signal(syscall.SIGKILL))
	testenv.Eventually(t, "it is gone", func() bool { return !first.Alive() })
	b.r.Start(b.spec("b", untilStopped+"exit 8"), false)
	require.True(t, isMinder(t, b.supervisorOf(b.started("b"))), "there is another one")
	second := b.nurseryOf()
	require.NotEqual(t, first, second)
	b.stop("a")
	require.Equal(t, 7, b.exited("a").Exit.Code)
	require.NoError(t, b.r.Close())
	_, err := os.Stat("/proc/" + strconv.Itoa(second.PID))
	require.ErrorIs(t, err, os.ErrNotExist, "it ends with the slave, and not even a zombie is left")
	b.open([]string{"b"})
	b.r.Adopt("b")
	b.stop("b")
	require.Equal(t, 8, b.exitedAfterAll("b").Exit.Code)
}

// TestANurseryHasNextToNoMemory holds what each start costs: the system copies its records of it twice.
func TestANurseryHasNextToNoMemory(t *testing.T) {
	t.Parallel()
	testenv.Root(t) // to read the memory map of a process that is not dumpable
	b := newBench(t)
	b.r.Start(b.spec("a", untilStopped), false)
	b.started("a")
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", b.nurseryOf().PID))
	require.NoError(t, err)
	require.LessOrEqual(t, bytes.Count(maps, []byte("\n")), 12, "%s", maps)
	b.stop("a")
	b.exited("a")
}

func TestAStartThatDiedWithTheNurseryIsMadeByAProgram(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.r.Start(b.spec("a", "true"), false)
	b.started("a")
	b.exited("a")
	nursery := b.nurseryOf()
	require.NoError(t, nursery.Signal(syscall.SIGSTOP))
	testenv.Eventually(t, "it stands still", func() bool {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", nursery.PID))
		return err == nil && strings.Contains(string(text), "\nState:\tT")
	})
	b.r.Start(b.spec("b", untilStopped+"echo ran; exit 7"), false)
	testenv.Eventually(t, "it has got the container", func() bool {
		n, err := unix.IoctlGetInt(int(b.r.nursery.conn.Fd()), unix.SIOCOUTQ)
		return err == nil && n > 0
	})
	require.NoError(t, nursery.Signal(syscall.SIGKILL))
	require.False(t, isMinder(t, b.supervisorOf(b.started("b"))))
	b.stop("b")
	require.Equal(t, 7, b.exited("b").Exit.Code)
	require.Equal(t, "ran\n", b.output("b", "stdout"), "once")
}

// A warden does not let the first process through before its slave ends.
type warden struct{ isolationtest.Isolator }

func (*warden) Attach(ctx context.Context, _ string, _ int) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestAMinderGivesAStartUpThatNoSlaveComesFor(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	require.NoError(t, b.r.Close())
	b.r = New(Config{Dir: b.runtime, Isolation: chainOf(process.Config{}, &warden{})})
	b.r.patience = 100 * time.Millisecond
	require.NoError(t, b.r.Open(nil, func(ev isolation.Event) { b.events <- ev }))
	b.r.Start(b.spec("a", "echo ran"), false)
	dir := b.r.dir("a")
	var first process.ID
	testenv.Eventually(t, "it waits at the gate", func() bool { return readRecord(dir, processRecord, &first) == nil })
	require.NoError(t, b.r.Close())
	var rep report
	testenv.Eventually(t, "it is given up", func() bool { return readRecord(dir, exitRecord, &rep) == nil })
	require.Equal(t, "the first process ended before it became the task", rep.Failed)
	require.False(t, first.Alive())
	require.Empty(t, b.output("a", "stdout"))
}

func TestAnImageHoldsNoAddressOfAnotherProcess(t *testing.T) {
	t.Parallel()
	m := newMinder(&isolation.Plan{Argv: []string{"true"}, Directory: "/"}, gateTimeout)
	require.NoError(t, m.task.minded(0))
	require.NoError(t, m.told("/dir", 1, &order{Spec: &isolation.Spec{}}))
	_, err := imageOf(m, 1<<40)
	require.NoError(t, err)
	m.task.add(mustWork, unix.SYS_CHDIR, "stray", address(new(int)))
	_, err = imageOf(m, 1<<40)
	require.EqualError(t, err, "stray: a system call argument points outside the recorded buffers")
	m.task.keep = append(m.task.keep, new(int))
	_, err = imageOf(m, 1<<40)
	require.EqualError(t, err, "a *int cannot be given to another process")
}

func TestAnUpgradeDoesNotDependOnTheOrderOnDisk(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.r.Start(b.spec("a", untilStopped+"exit 5"), false)
	supervisor := b.supervisorOf(b.started("a"))
	require.True(t, isMinder(t, supervisor))
	b.damage("a", `"Container"`)

	var out bytes.Buffer
	s, err := b.r.Exec(t.Context(), "a", isolation.ExecSpec{Command: offer.Command{Shell: true, Value: "echo $MESOS_TASK_ID"}, Stdout: &out})
	require.NoError(t, err)
	_, err = s.Wait()
	require.NoError(t, err)
	require.Equal(t, "t-a\n", out.String())
	require.False(t, isMinder(t, supervisor))

	b.stop("a")
	require.Equal(t, offer.Exit{Code: 5}, b.exited("a").Exit)
}
