package launcher_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

func (x *fleet) do(t launcher.Task) *answer {
	return x.send(0, launcher.Request{Tasks: []launcher.Task{t}, Wait: string(t.Task.ID)})
}

func TestDurable_DeadMachineDelaysShortCallsBySeconds(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{}, frameworktest.Config{Slaves: 3})
	var answers []*answer
	for i := range 6 {
		answers = append(answers, x.do(timedJob(fmt.Sprint("job-", i), "1s")))
	}
	x.Until(time.Minute, func() bool { return x.Running() == 6 })
	x.CrashSlave(0, 24*time.Hour)
	died, replaced := x.Now(), 0
	for _, a := range answers {
		require.NoError(t, x.await(a).Err())
		replaced += a.Attempts - 1
	}
	require.Positive(t, replaced)
	t.Log("all results after", x.Now().Sub(died))
	require.LessOrEqual(t, x.Now().Sub(died), 20*time.Second)
}

// A new leader knows from the store for how long an attempt has run.
func TestDurable_ProportionalWaitSurvivesTakeover(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{}, frameworktest.Config{Slaves: 2})
	require.NoError(t, x.submit(0, timedJob("a", "10h")))
	x.Run(10 * time.Minute)
	x.restart(0)
	x.Run(10 * time.Second)
	x.CutSlave(x.runs("a")[0].Slave, time.Hour)
	cut := x.Now()
	x.Until(10*time.Minute, func() bool { return len(x.runs("a")) == 2 })
	require.InDelta(t, 15+62, x.Now().Sub(cut).Seconds(), 6)
}

func TestDurable_CancelReleasesWaiterOfSilentSlave(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{}, frameworktest.Config{Slaves: 1})
	a := x.do(timedJob("a", "10h"))
	x.Run(5 * time.Second)
	x.CutSlave(0, time.Minute)
	require.NoError(t, x.call(0, launcher.Request{Cancel: "a"}).err)
	x.Until(2*time.Second, func() bool { return a.count > 0 })
	require.Equal(t, offer.Killed, a.State)
	require.Contains(t, a.Message, "may still run")
	require.Equal(t, 1, x.Running())
	x.Until(3*time.Minute, func() bool { return x.Running() == 0 })
	require.Len(t, x.runs("a"), 1)
}

// A new master knows nothing of a slave's tasks until the slave returns, and then does not announce them.
func TestDurable_GivenUpAttemptIsKilledAfterAFailover(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ cancel, takeover bool }{{true, true}, {true, false}, {false, true}, {false, false}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			x := newFleet(t, 1, launcher.Config{}, frameworktest.Config{Slaves: 2})
			require.NoError(t, x.submit(0, timedJob("a", "10h")))
			x.Run(5 * time.Second)
			x.CutSlave(x.runs("a")[0].Slave, time.Minute)
			left := 1
			if c.cancel {
				require.NoError(t, x.call(0, launcher.Request{Cancel: "a"}).err)
				left = 0
			}
			x.Run(30 * time.Second)
			require.Equal(t, left+1, x.Running())
			x.KillLeader(time.Second)
			if c.takeover {
				x.restart(0)
			}
			x.Until(2*time.Minute, func() bool { return x.Running() == left })
			x.Run(10 * time.Second)
			require.Equal(t, left, x.Running())
			require.Len(t, x.runs("a"), left+1)
		})
	}
}

// startWithBrokenSlave starts a launcher in a cluster of three slaves, of which one fails every task.
func startWithBrokenSlave(t *testing.T, seed uint64) *fleet {
	runs := func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		if task.SlaveID == "s-1" {
			return 10 * time.Millisecond, offer.Exit{Code: 1}
		}
		return runByCommand(r, task)
	}
	x := &fleet{t: t, Cluster: frameworktest.New(t, frameworktest.Config{Seed: seed, Slaves: 3, Runs: runs})}
	x.l = append(x.l, x.launcher())
	x.f = append(x.f, x.Start(framework.Config{Name: "jobs", StandBy: true}, x.l[0]))
	x.Run(10 * time.Second)
	return x
}

func TestDurable_BrokenSlaveFailsNoCallWithRetries(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	for seed, length := range []string{"100ms", "5s", "1m"} {
		x := startWithBrokenSlave(t, uint64(seed+1))
		var answers []*answer
		for i := range 40 {
			call := timedJob(fmt.Sprint("job-", i), length)
			call.Retry = &launcher.Retry{Failures: 3}
			answers = append(answers, x.do(call))
		}
		x.Until(2*time.Minute, func() bool { return len(x.l[0].Avoided()) > 0 })
		avoided := x.l[0].Avoided()
		require.Len(t, avoided, 1)
		require.EqualValues(t, "s-1", avoided[0].Slave)
		require.Contains(t, avoided[0].Why, "exited with status 1")
		for _, a := range answers {
			require.NoError(t, x.await(a).Err(), length)
		}
	}
}

func TestDurable_AvoidedSlaveRunsWhatOnlyItCan(t *testing.T) {
	t.Parallel()
	x := startWithBrokenSlave(t, 1)
	for i := range 12 {
		call := timedJob(fmt.Sprint("job-", i), "100ms")
		call.Retry = &launcher.Retry{Failures: 1}
		x.do(call)
	}
	x.Until(time.Minute, func() bool { return len(x.l[0].Avoided()) > 0 })
	pinned, began := timedJob("pinned", "1s"), x.Now()
	pinned.Constraints = []launcher.Constraint{{Field: launcher.FieldHostname, Op: launcher.Is, Value: x.l[0].Avoided()[0].Hostname}}
	require.EqualValues(t, "s-1", x.await(x.do(pinned)).Slave)
	require.Less(t, x.Now().Sub(began), time.Second)
}

// Launchers and masters die while attempts are stored but not launched yet.
func TestDurable_FailoversDropNoAtMostOnceJob(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{}, frameworktest.Config{})
	var ids []string
	for round := range 16 {
		var tasks []launcher.Task
		for i := range 4 {
			once := onceJob(fmt.Sprint("job-", round, "-", i), "1s")
			tasks, ids = append(tasks, once), append(ids, string(once.Task.ID))
		}
		x.send(0, launcher.Request{Tasks: tasks})
		x.Run(time.Duration(2+round/2) * time.Millisecond)
		if round%2 == 0 {
			x.KillLeader(time.Second)
		} else {
			x.restart(0)
		}
		require.NoError(t, x.submit(0, tasks...))
		x.Run(10 * time.Second)
	}
	repeated := 0
	for _, id := range ids {
		r := x.wait(0, id)
		require.NoError(t, r.Err())
		require.Len(t, x.runs(id), 1, id)
		repeated += r.Attempts - 1
	}
	require.Positive(t, repeated, "no failover has hit a launch")
}

func onceJob(id, command string) launcher.Task {
	t := timedJob(id, command)
	t.Retry, t.Unreachable = &launcher.Retry{Losses: launcher.Never}, &launcher.Unreachable{Replace: launcher.Wait}
	return t
}

// A store outside the cluster outlives it. The next cluster's slaves have the same IDs, and never
// had the attempt.
func TestDurable_AtMostOnceJobIsNotRepeatedInAnotherCluster(t *testing.T) {
	t.Parallel()
	st := store.InCluster()
	x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
	require.NoError(t, x.submit(0, onceJob("once", "1h")))
	x.Run(5 * time.Second)
	require.Len(t, x.runs("once"), 1)

	y := newFleet(t, 1, launcher.Config{Store: snapshot(t, x, st)}, frameworktest.Config{})
	y.Run(time.Minute)
	require.Empty(t, y.runs("once"))
	require.Equal(t, offer.Gone, y.wait(0, "once").State)
}
