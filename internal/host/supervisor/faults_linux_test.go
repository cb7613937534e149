package supervisor

import (
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// The host stops the slave, and then signals all that is left.
func TestShutdown_LosesTasksWhateverTheirExit(t *testing.T) {
	t.Parallel()
	for name, trap := range map[string]string{"traps": "trap 'sleep 0.5; exit 0' TERM; ", "dies": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			b.r.Start(b.spec("a", trap+"echo up; "+untilStopped), false)
			pid := b.started("a")
			b.printed("a", "up\n")
			supervisor, err := proctree.Identify(b.supervisorOf(pid))
			require.NoError(t, err)
			ended := supervisor.Ending()
			require.NoError(t, b.r.Close())
			require.NoError(t, syscall.Kill(pid, syscall.SIGTERM))
			require.NoError(t, supervisor.Signal(syscall.SIGTERM))
			ended(time.Minute)
			b.open([]string{"a"})
			b.r.Adopt("a")
			ev := b.exited("a")
			require.False(t, ev.Known)
			require.Contains(t, ev.Message, "as when its host shuts down")
		})
	}
}

func TestResumePaused_LetsAKillThrough(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		b := newBench(t)
		supervisor, err := proctree.Identify(b.supervisorOf(b.running("a")))
		require.NoError(t, err)
		if restart {
			b.restart("a")
			b.r.Adopt("a")
			b.started("a")
		}
		require.Empty(t, b.r.ResumePaused())
		b.freeze(supervisor)
		b.r.Kill("a", true)
		require.Equal(t, []int{supervisor.PID}, b.r.ResumePaused())
		require.Equal(t, offer.Exit{Signal: 9}, b.exited("a").Exit)
	}
}

func TestStartFailed_HasATypedCause(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	start := func(id, program string) error {
		spec := b.spec(id, "")
		spec.Command = &offer.Command{Value: program}
		b.r.Start(spec, false)
		ev := b.next()
		require.Equal(t, isolation.StartFailed, ev.Kind)
		return ev.Err
	}
	err := start("a", "/no space left on device")
	require.ErrorIs(t, err, exec.ErrNotFound)
	require.NotErrorIs(t, err, syscall.ENOSPC)
	err = start("b", "/dev/null")
	require.ErrorIs(t, err, syscall.EACCES)
	require.NotErrorIs(t, err, exec.ErrNotFound)
}

func TestOutputCost_IsChargedToTheTask(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.r.Start(b.spec("a", "head -c 40000000 /dev/zero"), false)
	b.started("a")
	ev := b.exited("a")
	var rep exitReport
	require.NoError(t, readRecord(b.r.dir("a"), exitKind, &rep))
	require.Positive(t, rep.OutputTime)
	require.Equal(t, rep.CPUTime+rep.OutputTime, ev.CPUTime)
}

func TestOutputCost_StreamsShareTheLimit(t *testing.T) {
	cost, began := outputCost{cpus: 0.5}, time.Now()
	require.InDelta(t, 2, cost.charge(time.Hour, began).Hours(), 0.1)
	require.InDelta(t, 4, cost.charge(time.Hour, began).Hours(), 0.1)
	require.Zero(t, new(outputCost).charge(time.Hour, began))
}
