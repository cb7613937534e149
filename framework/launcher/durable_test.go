package launcher_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// timedJob is a task whose command says how long it runs, and after a space that it fails.
func timedJob(id, command string, after ...string) launcher.Task {
	return launcher.Task{After: after,
		Task: offer.Task{ID: offer.TaskID(id), Name: id, Resources: resource.Must("cpus:1;mem:32"), Command: &offer.Command{Value: command}}}
}

func runByCommand(_ *rand.Rand, t *offer.Task) (time.Duration, offer.Exit) {
	line := t.Command.Value
	if line == jobvars.Starter {
		line = t.Command.Arguments[6]
	}
	text, _, fails := strings.Cut(line, " ")
	d, _ := time.ParseDuration(text)
	if fails {
		return d, offer.Exit{Code: 3}
	}
	return d, offer.Exit{}
}

// A fleet is instances of a durable launcher in a simulated cluster.
type fleet struct {
	*frameworktest.Cluster
	t   *testing.T
	cfg launcher.Config
	l   []*launcher.Launcher
	f   []*frameworktest.Framework
}

// newFleet starts n instances, of which the first leads.
func newFleet(t *testing.T, n int, cfg launcher.Config, cluster frameworktest.Config) *fleet {
	cluster.Runs = runByCommand
	x := &fleet{Cluster: frameworktest.New(t, cluster), t: t, cfg: cfg}
	for i := range n {
		x.l = append(x.l, x.launcher())
		x.f = append(x.f, x.Start(framework.Config{Name: "jobs", StandBy: true}, x.l[i]))
		x.Until(time.Minute, func() bool { return x.l[0].Session() != nil })
	}
	t.Cleanup(x.checkQueues)
	return x
}

func (x *fleet) launcher() *launcher.Launcher {
	cfg := x.cfg
	if cfg.Store == nil {
		cfg.Store = store.InCluster()
	}
	l, err := launcher.New(cfg)
	require.NoError(x.t, err)
	return l
}

// restart replaces an instance by a process that remembers nothing.
func (x *fleet) restart(i int) {
	x.l[i] = x.launcher()
	x.f[i].Restart(x.l[i])
}

type answer struct {
	launcher.Result
	err   error
	count int
}

func (x *fleet) send(i int, r launcher.Request) *answer {
	a := new(answer)
	x.l[i].Send(r, func(r launcher.Result, err error) { a.Result, a.err, a.count = r, err, a.count+1 })
	return a
}

func (x *fleet) await(a *answer) *answer {
	x.t.Helper()
	x.Until(time.Hour, func() bool { return a.count > 0 })
	require.Equal(x.t, 1, a.count)
	return a
}

func (x *fleet) checkQueues() {
	for _, l := range x.l {
		require.NoError(x.t, l.CheckQueue())
	}
}

func (x *fleet) call(i int, r launcher.Request) *answer {
	x.t.Helper()
	return x.await(x.send(i, r))
}

func (x *fleet) submit(i int, tasks ...launcher.Task) error {
	x.t.Helper()
	return x.call(i, launcher.Request{Tasks: tasks}).err
}

func (x *fleet) wait(i int, id string) launcher.Result {
	x.t.Helper()
	a := x.call(i, launcher.Request{Wait: id})
	require.NoError(x.t, a.err)
	return a.Result
}

// runs returns the processes of all attempts of a task.
func (x *fleet) runs(name string) (runs []frameworktest.Process) {
	for _, p := range x.f[0].Processes() {
		if p.Task.Name == name {
			runs = append(runs, p)
		}
	}
	return runs
}

// Tasks end while no instance leads, and while the next one loads its state.
func TestDurableTakeoverRunsNothingTwice(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 2, launcher.Config{}, frameworktest.Config{})
	var answers []*answer
	for i := range 24 {
		id := fmt.Sprint("job-", i)
		answers = append(answers, x.send(1, launcher.Request{Tasks: []launcher.Task{timedJob(id, fmt.Sprint(1000+200*i, "ms"))}, Wait: id}))
	}
	x.Until(time.Minute, func() bool { return x.Running() == 16 })
	x.f[0].Kill()
	began := x.Now()
	for _, a := range answers {
		require.NoError(t, x.await(a).err)
		require.NoError(t, a.Err())
		require.Equal(t, &offer.Exit{}, a.Exit, "the slave's own status has the exit; the master's has not")
		require.Len(t, x.runs(a.ID), 1, a.ID)
	}
	require.Less(t, x.Now().Sub(began), 20*time.Second, "no status had to wait for its slave to repeat it")
}

func TestDurableOutlastsALongOutage(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{}, frameworktest.Config{})
	require.NoError(t, x.submit(0, timedJob("a", "1m"), timedJob("b", "1s", "a")))
	x.Until(time.Minute, func() bool { return x.Running() == 1 })
	x.f[0].Kill()
	x.Run(10 * time.Minute)
	x.restart(0)
	require.NoError(t, x.wait(0, "b").Err())
	require.Len(t, x.runs("a"), 1)
}

func TestDurableRequests(t *testing.T) {
	t.Parallel()
	for i, name := range []string{"Leader", "StandBy"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newFleet(t, 2, launcher.Config{Core: core.Config{MaxTasks: 4}}, frameworktest.Config{})
			require.NoError(t, x.submit(i, timedJob("a", "5s")))
			require.NoError(t, x.submit(i, timedJob("a", "5s")))
			require.ErrorIs(t, x.submit(i, timedJob("new", "1s"), timedJob("a", "6s")), launcher.ErrIDReused)
			require.ErrorIs(t, x.call(i, launcher.Request{Lookup: "new"}).err, launcher.ErrUnknownTask, "all or none")
			require.False(t, x.call(i, launcher.Request{Lookup: "a"}).Done)
			require.ErrorContains(t, x.call(i, launcher.Request{Forget: "a"}).err, "has not ended")
			require.NoError(t, x.wait(i, "a").Err())
			require.NoError(t, x.submit(i, timedJob("a", "5s")))
			require.ErrorIs(t, x.submit(i, timedJob("a", "6s")), launcher.ErrIDReused)

			err := x.submit(i, timedJob("p", "1s", "q"), timedJob("q", "1s", "r"), timedJob("r", "1s", "q"))
			require.ErrorIs(t, err, launcher.ErrCycle)
			require.ErrorContains(t, err, "q -> r -> q")
			require.ErrorIs(t, x.submit(i, timedJob("self", "1s", "self")), launcher.ErrCycle)
			require.ErrorIs(t, x.submit(i, timedJob("orphan", "1s", "nobody")), launcher.ErrUnknownTask)
			require.ErrorContains(t, x.submit(i, timedJob("text", "\xff")), "Task.Task.Command.Value")
			require.ErrorContains(t, x.submit(i, timedJob("twice", "1s"), timedJob("twice", "1s")), "must not repeat")
			require.Error(t, x.call(i, launcher.Request{}).err)

			require.NoError(t, x.submit(i, timedJob("long", "1h"), timedJob("next", "1s", "long"), timedJob("last", "1s", "next"), timedJob("other", "1s", "long")))
			require.ErrorIs(t, x.submit(i, timedJob("fifth", "1s")), &offer.Refusal{Reason: offer.ReasonLimitReached})
			require.NoError(t, x.call(i, launcher.Request{Cancel: "other"}).err)
			require.Equal(t, offer.Killed, x.wait(i, "other").State)
			x.Until(time.Minute, func() bool { return x.Running() == 1 })
			require.NoError(t, x.call(i, launcher.Request{Cancel: "long"}).err)
			require.Equal(t, offer.Killed, x.wait(i, "long").State)
			require.ErrorContains(t, x.wait(i, "last").Err(), `TASK_DROPPED: not started because of a dependency: task "long" ended as TASK_KILLED`)
			require.NoError(t, x.submit(i, timedJob("late", "1s", "long")))
			require.Equal(t, offer.Dropped, x.wait(i, "late").State)
			require.Len(t, x.runs("a"), 1)

			require.NoError(t, x.call(i, launcher.Request{Forget: "a"}).err)
			require.NoError(t, x.submit(i, timedJob("a", "6s")))
			require.NoError(t, x.wait(i, "a").Err())
			require.Len(t, x.runs("a"), 2)
		})
	}
}

// Retry counts, a cancellation and a half-finished group all survive a restart.
func TestDurableRestoresHistory(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{}, frameworktest.Config{})
	flaky := timedJob("flaky", "10s fails")
	flaky.Retry = &launcher.Retry{Failures: 3}
	require.NoError(t, x.call(0, launcher.Request{Tasks: []launcher.Task{flaky, timedJob("doomed", "1h")}, Groups: []launcher.Group{
		{ID: "good", Tasks: []launcher.Task{timedJob("quick", "1s"), timedJob("slow", "1m")}},
		{ID: "bad", Tasks: []launcher.Task{timedJob("victim", "1h"), timedJob("culprit", "1m fails")}},
	}}).err)
	x.Until(time.Minute, func() bool { return len(x.runs("flaky")) == 3 })
	x.Part(10*time.Second, "s1", "s2", "s3", "s4")
	require.NoError(t, x.call(0, launcher.Request{Cancel: "doomed"}).err)
	x.restart(0)

	r := x.wait(0, "flaky")
	require.Equal(t, offer.Failed, r.State)
	require.Equal(t, 3, r.Exit.Code)
	require.Len(t, x.runs("flaky"), 4)
	require.Equal(t, offer.Killed, x.wait(0, "doomed").State)
	require.NoError(t, x.wait(0, "good").Err())
	require.Len(t, x.runs("quick"), 1)
	r = x.wait(0, "bad")
	require.ErrorContains(t, r.Err(), "TASK_FAILED: culprit")
	require.Equal(t, offer.Killed, r.Members[0].State)
	require.Zero(t, x.Running())
}

func TestDurableExpiry(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]launcher.Config{"Count": {KeepCount: 2}, "Bytes": {KeepBytes: 1000}, "Age": {KeepFor: 150 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newFleet(t, 1, cfg, frameworktest.Config{})
			require.NoError(t, x.submit(0, timedJob("a", "1m"), timedJob("b", "1m", "a"), timedJob("c", "1m", "b"), timedJob("d", "10m", "a", "c")))
			x.wait(0, "c")
			x.Run(time.Minute)
			x.restart(0)
			require.ErrorIs(t, x.call(0, launcher.Request{Wait: "a"}).err, launcher.ErrUnknownTask)
			require.NoError(t, x.wait(0, "b").Err())
			require.NoError(t, x.wait(0, "d").Err(), "a dependency that has expired had finished")
		})
	}
}

// A stand-by instance that was cut off does not submit again what has run and expired meanwhile.
func TestDurableDoesNotRepeatAnExpiredRequest(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 2, launcher.Config{KeepFor: time.Second}, frameworktest.Config{})
	a := x.send(1, launcher.Request{Tasks: []launcher.Task{timedJob("once", "5s")}, Wait: "once"})
	x.Until(time.Minute, func() bool { return x.Running() == 1 })
	x.Part(2*time.Minute, x.f[1].Node())
	require.ErrorIs(t, x.await(a).err, launcher.ErrOutcomeUnknown)
	require.Len(t, x.runs("once"), 1)
}

// Under faults that lose no task, every task runs exactly once, after its dependencies.
func TestDurableUnderFaults(t *testing.T) {
	t.Parallel()
	seeds := uint64(1)
	if testenv.Thorough(t) {
		seeds = 12
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			t.Parallel()
			x := newFleet(t, 3, launcher.Config{Core: core.Config{Unreachable: launcher.Unreachable{Replace: launcher.Wait}}},
				frameworktest.Config{Seed: seed + 1, Faults: frameworktest.NetworkFaults&^frameworktest.ConnectionsRunOut | // that one fails starts too
					frameworktest.MasterFaults | frameworktest.SlowScheduler | frameworktest.Pauses | frameworktest.SlavesDie})
			random := rand.New(rand.NewPCG(seed, 0))
			var requests []launcher.Request
			answers := make([][]*answer, len(x.l))
			again := func(i int) { // as a client does whose instance has died
				x.restart(i)
				answers[i] = nil
				for _, r := range requests {
					answers[i] = append(answers[i], x.send(i, r))
				}
			}
			for round := range 12 {
				id := func(s string) string { return fmt.Sprint(s, round) }
				r := launcher.Request{Wait: id("c"), Tasks: []launcher.Task{timedJob(id("c"), "1s", id("g")), timedJob(id("a"), "3s")},
					Groups: []launcher.Group{{ID: id("g"), After: []string{id("a")}, Tasks: []launcher.Task{timedJob(id("m"), "1s"), timedJob(id("n"), "6s")}}}}
				requests = append(requests, r)
				for i := range x.l {
					answers[i] = append(answers[i], x.send(i, r))
				}
				x.Trouble(time.Duration(1+random.IntN(12)) * time.Second)
				again(random.IntN(len(x.l)))
			}
			x.Until(time.Hour, func() bool {
				done := true
				for i := range x.l {
					if _, ended := x.f[i].Ended(); ended {
						again(i)
					}
					for _, a := range answers[i] {
						done = done && a.count > 0
					}
				}
				return done
			})
			for round := range requests {
				for i := range x.l {
					a := answers[i][round]
					require.NoError(t, errors.Join(a.err, a.Err()))
					require.Equal(t, answers[0][round].Result.Ended.UnixNano(), a.Result.Ended.UnixNano(), "all see one result")
				}
				a, n, c := x.runs(fmt.Sprint("a", round)), x.runs(fmt.Sprint("n", round)), x.runs(fmt.Sprint("c", round))
				require.Len(t, a, 1)
				require.Len(t, c, 1)
				require.False(t, n[0].Began.Before(a[0].Ended)) // a gang runs again if one member's launch was lost
				require.False(t, c[0].Began.Before(n[len(n)-1].Ended))
			}
		})
	}
}

// A program with its own state, with and without Config.Load, adopts a task that has ended meanwhile.
func TestAdoptAfterTheFinalStatus(t *testing.T) {
	t.Parallel()
	for _, withLoad := range []bool{true, false} {
		c := frameworktest.New(t, frameworktest.Config{Runs: runByCommand})
		var at launcher.Placed
		var ended []offer.State
		cfg := launcher.Config{OnOutcomes: func(_ *launcher.Launcher, outcomes []launcher.Outcome, done func(error)) {
			for _, o := range outcomes {
				switch o.Kind {
				case launcher.Launching:
					at = o.Placed
				case launcher.Ended, launcher.Retrying:
					ended = append(ended, o.Status.State)
				}
			}
			done(nil)
		}}
		l, err := launcher.New(cfg)
		require.NoError(t, err)
		require.NoError(t, l.Submit(timedJob("a", "5s")))
		f := c.Start(framework.Config{Name: "own", StandBy: true}, l)
		c.Until(time.Minute, func() bool { return c.Running() == 1 })
		f.Kill()
		c.Run(10 * time.Second)
		loaded := func(error) {}
		if withLoad {
			cfg.Load = func(_ *launcher.Launcher, _ *framework.Session, done func(error)) { loaded = done }
		}
		l, err = launcher.New(cfg)
		require.NoError(t, err)
		f.Restart(l)
		c.Run(5 * time.Second)
		require.NoError(t, l.Adopt(timedJob("a", "5s"), at, offer.Running))
		loaded(nil)
		c.Run(time.Second)
		require.Equal(t, []offer.State{offer.Finished}, ended)
		c.Run(time.Minute)
		require.Len(t, f.Processes(), 1)
	}
}

func TestDurableCallsNeedAStore(t *testing.T) {
	t.Parallel()
	l, err := launcher.New(launcher.Config{})
	require.NoError(t, err)
	require.ErrorIs(t, l.Enqueue(t.Context(), timedJob("a", "1s")), launcher.ErrNoStore)
	require.ErrorIs(t, l.Submit(timedJob("b", "1s", "a")), launcher.ErrNoStore)
}

// A stuckStore refuses every commit that writes, while full is set.
type stuckStore struct {
	store.Store
	full bool
}

func (s *stuckStore) Commit(changes []store.Change, done func(uint64, error)) {
	for _, c := range changes {
		if s.full && !c.Delete {
			s.List("none", func([]store.Entry, error) { done(0, store.ErrFull) })
			return
		}
	}
	s.Store.Commit(changes, done)
}

// A result that does not fit is neither given out nor lost, and Forget still makes room.
func TestDurableResultWaitsForRoom(t *testing.T) {
	t.Parallel()
	st := &stuckStore{Store: store.InCluster()}
	x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
	store.Bind(st.Store, x.f[0].Session())
	require.NoError(t, x.submit(0, timedJob("old", "1s"), timedJob("a", "1m")))
	x.wait(0, "old")
	st.full = true
	a := x.send(0, launcher.Request{Wait: "a"})
	x.Run(2 * time.Minute)
	require.Zero(t, a.count)
	require.ErrorIs(t, x.submit(0, timedJob("b", "1s")), store.ErrFull)
	require.NoError(t, x.call(0, launcher.Request{Forget: "old"}).err)
	st.full = false
	require.NoError(t, x.await(a).Err())
	require.NoError(t, x.submit(0, timedJob("b", "1s")))
	require.Len(t, x.runs("a"), 1)
}
