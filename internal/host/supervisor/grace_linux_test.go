package supervisor

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
)

// planner is an isolator that changes the plan with a function.
type planner struct {
	isolationtest.Isolator
	change func(*isolation.Spec, *isolation.Plan) error
}

func (p *planner) Prepare(_ context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	return p.change(spec, plan)
}

// withAndWithoutExec runs f with a running task "a", which must print "up".
// TestWhatHoldsWithoutNamespacesHoldsWithThem repeats this with an init.
func withAndWithoutExec(t *testing.T, line string, stop syscall.Signal, f func(*testing.T, *bench)) {
	for _, kind := range []string{"alone", "beside an exec command"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			b.openWith(&planner{change: func(_ *isolation.Spec, plan *isolation.Plan) error {
				plan.StopSignal = int(stop)
				return nil
			}})
			b.r.Start(b.spec("a", line), false)
			b.started("a")
			b.printed("a", "up\n")
			if kind != "alone" { // the command must not prolong the grace
				s, err := b.r.Exec(t.Context(), "a", shell("trap '' TERM; exec sleep 1000"))
				require.NoError(t, err)
				defer func() { _, _ = s.Wait() }()
				defer s.Close()
			}
			f(t, b)
		})
	}
}

// drainer shuts down slowly: after SIGTERM it waits for its parent shell to be gone, and then for
// the file "stop".
const drainer = `sh -c 'trap "while kill -0 $PPID 2>/dev/null; do sleep 0.02; done; echo term; ` + untilStopped +
	`echo drained; exit 0" TERM; echo up; while :; do sleep 0.05; done'; true`

func TestGraceHoldsBehindAShell(t *testing.T) {
	t.Parallel()
	withAndWithoutExec(t, drainer, 0, func(t *testing.T, b *bench) {
		b.r.Kill("a", false)
		b.printed("a", "up\nterm\n")
		b.stop("a")
		require.Equal(t, offer.Exit{Signal: 15}, b.exited("a").Exit, "the shell's status")
		require.Equal(t, "up\nterm\ndrained\n", b.output("a", "stdout"))
	})
}

func TestGraceHoldsBehindAShellAtAShutdown(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	b := newBench(t)
	// The outer shell dies late, so that the supervisor has seen the slave go.
	b.r.Start(b.spec("a", `(while kill -0 $$ 2>/dev/null; do sleep 0.02; done; sleep 0.3; echo alive; sleep 1000) & `+
		`echo up; `+untilStopped+`sleep 1; kill $$`), false)
	b.started("a")
	b.printed("a", "up\n")
	require.NoError(t, b.r.Close())
	b.stop("a")
	b.printed("a", "up\nalive\n")
	b.open([]string{"a"})
	b.r.Adopt("a")
	for b.next().Kind != isolation.Exited { // the slave's return ends the grace
	}
	require.Zero(t, proctree.KillMarked(mark(b.r.dir("a"))))
}

func TestGraceEndsWithSIGKILLAlsoAfterASlaveRestart(t *testing.T) {
	t.Parallel()
	withAndWithoutExec(t, drainer, 0, func(t *testing.T, b *bench) {
		b.r.Kill("a", false)
		b.printed("a", "up\nterm\n")
		b.restart("a")
		b.r.Adopt("a")
		b.started("a")
		b.r.Kill("a", true)
		require.True(t, b.exited("a").Known)
		require.Equal(t, "up\nterm\n", b.output("a", "stdout"))
		require.Zero(t, proctree.KillMarked(mark(b.r.dir("a"))))
	})
}

func TestGraceSignalsProcessesOutsideTheGroup(t *testing.T) {
	t.Parallel()
	line := `setsid sh -c 'trap "echo term; exit 0" TERM; echo up; while :; do sleep 0.05; done' & wait`
	withAndWithoutExec(t, line, 0, func(t *testing.T, b *bench) {
		b.r.Kill("a", false)
		b.exited("a")
		require.Equal(t, "up\nterm\n", b.output("a", "stdout"))
	})
}

// The handler waits for a worker in another session, which was stopped too.
func TestGraceContinuesStoppedProcesses(t *testing.T) {
	t.Parallel()
	line := `trap 'kill $!; wait $!; exit 7' TERM; ` +
		`setsid sh -c 'trap "echo saved; exit" TERM; kill -STOP $PPID; echo up; kill -STOP $$; while :; do sleep 0.05; done' & wait`
	b := newBench(t)
	b.r.Start(b.spec("a", line), false)
	task := b.started("a")
	b.printed("a", "up\n")
	testenv.Eventually(t, "both are stopped", func() bool {
		return !slices.ContainsFunc(processTrees([]int{task}), func(id proctree.ID) bool {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", id.PID))
			return !strings.Contains(string(status), "T (stopped)")
		})
	})

	b.r.Kill("a", false)
	require.Equal(t, offer.Exit{Code: 7}, b.exited("a").Exit)
	require.Equal(t, "up\nsaved\n", b.output("a", "stdout"))
}

func TestStopSignalReplacesSIGTERM(t *testing.T) {
	t.Parallel()
	line := `trap 'exit 1' TERM; trap 'exit 28' WINCH; echo up; while :; do sleep 0.05; done`
	withAndWithoutExec(t, line, syscall.SIGWINCH, func(t *testing.T, b *bench) {
		b.r.Kill("a", false)
		require.Equal(t, offer.Exit{Code: 28}, b.exited("a").Exit)
	})
}
