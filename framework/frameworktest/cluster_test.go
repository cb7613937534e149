package frameworktest_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// batch runs n tasks to their end; what never ran is started again under another name.
type batch struct {
	waiting  []offer.TaskID
	known    map[offer.TaskID]offer.State
	finished int
}

func newBatch(n int) *batch {
	b := &batch{known: map[offer.TaskID]offer.State{}}
	for i := range n {
		b.waiting = append(b.waiting, offer.TaskID(fmt.Sprintf("t%d", i)))
	}
	return b
}

var each = resource.Must("cpus:1;mem:100")

// Subscribed asks for all tasks whose end is not known: this may be a new process, whose session knows nothing.
func (b *batch) Subscribed(_ context.Context, s *framework.Session) error {
	var refs []framework.TaskRef
	for i := range len(b.known) + len(b.waiting) {
		id := offer.TaskID(fmt.Sprintf("t%d", i))
		if st, ok := b.known[id]; ok && !st.Terminal() {
			refs = append(refs, framework.TaskRef{Task: id})
		}
	}
	if len(refs) == 0 {
		return nil
	}
	return s.Reconcile(refs...)
}

func (b *batch) Offers(_ context.Context, s *framework.Session, offers []offer.Offer) error {
	for _, o := range offers {
		var tasks []offer.Task
		for left := o.Resources; len(b.waiting) > 0 && left.Contains(each); left, _ = left.Sub(each) {
			id := b.waiting[0]
			b.waiting = b.waiting[1:]
			b.known[id] = offer.Staging
			tasks = append(tasks, offer.Task{ID: id, Resources: each, Command: &offer.Command{Value: "true", Shell: true}})
		}
		err := s.Accept([]offer.OfferID{o.ID}, []offer.Operation{offer.Launch(tasks...)})
		if len(tasks) == 0 {
			err = s.Decline([]offer.OfferID{o.ID})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *batch) Status(_ context.Context, s *framework.Session, st offer.Status) error {
	if b.known[st.TaskID].Terminal() {
		return nil
	}
	b.known[st.TaskID] = st.State
	switch {
	case st.State == offer.Finished:
		b.finished++
	case st.State.Terminal():
		b.waiting = append(b.waiting, st.TaskID+"x")
		return s.Revive()
	}
	return nil
}

func TestAHundredTasksFinishOnACalmCluster(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Slaves: 50})
	b := newBatch(100)
	f := c.Start(framework.Config{Name: "batch"}, b)
	began := c.Now()
	c.Until(time.Minute, func() bool { return b.finished == 100 })
	require.Less(t, c.Now().Sub(began), time.Minute)
	require.Equal(t, 1, f.Started("t7"))
	require.NoError(t, f.Session().Teardown())
	c.Run(time.Second)
	err, ended := f.Ended()
	require.True(t, ended)
	require.NoError(t, err)
}

func TestNothingIsLostInTroubleAndTheSameSeedDoesTheSame(t *testing.T) {
	run := func(seed uint64) uint64 {
		c := frameworktest.New(t, frameworktest.Config{Seed: seed, Slaves: 5, Runs: func(r *rand.Rand, _ *offer.Task) (time.Duration, offer.Exit) {
			return time.Duration(1+r.IntN(20)) * time.Second, offer.Exit{}
		}})
		b := newBatch(60)
		f := c.Start(framework.Config{Name: "batch", FailoverTimeout: time.Hour}, b) // the trouble may outlast the default
		c.Trouble(2 * time.Minute)
		c.Until(time.Hour, func() bool { return b.finished == 60 })
		for id, st := range b.known {
			if st == offer.Finished {
				require.Equal(t, 1, f.Started(id), "%s", id)
			}
		}
		return c.Hash()
	}
	for seed := uint64(1); seed <= 5; seed++ {
		require.Equal(t, run(seed), run(seed))
	}
	require.NotEqual(t, run(1), run(2))
}

func TestASchedulerThatIsRestartedGoesOnWithItsTasks(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) {
		return time.Minute, offer.Exit{}
	}})
	b := newBatch(8)
	f := c.Start(framework.Config{Name: "batch"}, b)
	c.Until(time.Minute, func() bool { return c.Running() == 8 })
	id := f.Session().ID()
	c.KillLeader(10 * time.Second)
	f.Restart(b)
	c.CrashSlave(0, time.Second)
	c.CutSlave(1, 10*time.Second)
	c.Until(10*time.Minute, func() bool { return b.finished == 8 })
	require.Equal(t, id, f.Session().ID())
	for i := range 8 {
		require.Equal(t, 1, f.Started(offer.TaskID(fmt.Sprintf("t%d", i))))
	}
}

// A recorder is a test that notes that it failed.
type recorder struct {
	testing.TB
	failed string
}

func (r *recorder) Helper()    {}
func (r *recorder) Log(...any) {}
func (r *recorder) Fatalf(format string, args ...any) {
	r.failed = fmt.Sprintf(format, args...)
	panic(r)
}

func TestASchedulerThatFailsFailsTheTestWithTheSeed(t *testing.T) {
	r := &recorder{TB: t}
	require.PanicsWithValue(t, r, func() {
		c := frameworktest.New(r, frameworktest.Config{Seed: 77})
		c.Start(framework.Config{Name: "bad"}, framework.Funcs{
			OnOffers: func(context.Context, *framework.Session, []offer.Offer) error { return errors.New("boom") },
		})
		c.Run(time.Minute)
	})
	require.Contains(t, r.failed, "seed 77")
	require.Contains(t, r.failed, "boom")
}

func TestATestPartsAndKillsWhomItNames(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Slaves: 2, Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) {
		return 20 * time.Second, offer.Exit{Code: 3}
	}})
	b := newBatch(1)
	f := c.Start(framework.Config{Name: "batch", FailoverTimeout: time.Hour}, b)
	c.Until(time.Minute, func() bool { return b.known["t0"] == offer.Running })
	began := c.Now()
	require.Equal(t, "f1", f.Node())
	c.Part(time.Minute, "m1", f.Node(), "s1", "s2") // the framework and the slaves have one master, which cannot lead
	c.Run(30 * time.Second)
	require.Equal(t, offer.Running, b.known["t0"])
	runs := f.Processes()
	require.Len(t, runs, 1)
	require.Equal(t, offer.TaskID("t0"), runs[0].Task.ID)
	require.Equal(t, 20*time.Second, runs[0].Ended.Sub(runs[0].Began))
	require.WithinDuration(t, began, runs[0].Began, time.Second)
	require.Equal(t, offer.Exit{Code: 3}, runs[0].Exit)

	f.Kill()
	for i := range 3 {
		c.KillMaster(i, time.Second)
	}
	c.Run(10 * time.Minute)
	require.Equal(t, offer.Running, b.known["t0"], "nobody is there to be told")
	f.Restart(b)
	c.Until(10*time.Minute, func() bool { return b.known["t0"] == offer.Failed })

	r := &recorder{TB: t}
	require.PanicsWithValue(t, r, func() { frameworktest.New(r, frameworktest.Config{}).Part(time.Second, "s9") })
	require.Contains(t, r.failed, `there is no node "s9"`)
}

func TestInstancesStandByForEachOther(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return time.Hour, offer.Exit{} }})
	cfg := framework.Config{Name: "pair", StandBy: true}
	var subscribed [2]int
	var instances [2]*frameworktest.Framework
	var programs [2]framework.Scheduler
	for i := range instances {
		b := newBatch(1 - i) // the first has a task
		programs[i] = framework.Funcs{OnOffers: b.Offers, OnStatus: b.Status, OnSubscribed: func(context.Context, *framework.Session) error {
			subscribed[i]++
			return nil
		}}
		instances[i] = c.Start(cfg, programs[i])
		c.Until(time.Minute, func() bool { return subscribed[0] == 1 && c.Running() == 1 })
	}
	leads := func(i int, within time.Duration) {
		t.Helper()
		before := subscribed[i]
		c.Until(within, func() bool { return subscribed[i] > before })
	}
	instances[0].Kill()
	leads(1, 5*time.Second)
	require.Equal(t, instances[0].Session().ID(), instances[1].Session().ID())
	require.Equal(t, 1, instances[1].Started("t0"))
	require.Len(t, instances[1].Processes(), 1)

	instances[0].Restart(programs[0])
	c.Run(time.Minute)
	require.Equal(t, [2]int{1, 1}, subscribed)
	instances[1].Pause(time.Minute)
	leads(0, 30*time.Second)
	c.Until(2*time.Minute, func() bool { _, ended := instances[1].Ended(); return ended })
	err, _ := instances[1].Ended()
	require.ErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonFrameworkConflict})
	instances[1].Restart(programs[1])
	c.Run(10 * time.Second)
	instances[0].Kill()
	leads(1, 5*time.Second)
}

func TestADrainedSlaveLosesItsTasksAndTakesPartAgain(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Slaves: 1, Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) {
		return time.Minute, offer.Exit{}
	}})
	b := newBatch(2)
	c.Start(framework.Config{Name: "batch"}, b)
	c.Until(time.Minute, func() bool { return c.Running() == 2 })
	c.DrainSlave(0, 30*time.Second)
	c.Run(20 * time.Second)
	require.Zero(t, c.Running())
	require.Equal(t, offer.Killed, b.known["t0"])
	c.Until(5*time.Minute, func() bool { return b.finished == 2 })
}
