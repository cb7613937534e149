package cloud_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/poolcore"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/sim/cloud"
	"github.com/meros-project/meros/internal/sim/driven"
	_ "github.com/meros-project/meros/internal/testutil/lazygc"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var (
	small = pool.Type{Name: "small", Resources: "cpus:4;mem:4096;disk:1000", Price: 1}
	large = pool.Type{Name: "large", Resources: "cpus:16;mem:16384;disk:1000", Price: 3}
)

func poolOf(most int, types ...pool.Type) pool.Pool {
	return pool.Pool{Name: "p", Provider: "fake", Types: types, Max: most, IdleTime: time.Minute, BootTimeout: 3 * time.Minute}
}

// A rig is a simulated cluster with a launcher in role "a", a cloud and one pool.
type rig struct {
	*testing.T
	world       *sim.World
	cloud       *cloud.Cloud
	driver      *cloud.Driver
	launcher    *launcher.Launcher
	guest       *sim.Guest
	tasks, done int
	ended       map[offer.TaskID]launcher.Outcome
}

func newRig(t *testing.T, p pool.Pool, fixed ...sim.Machine) *rig {
	return newRigWith(t, func(*sim.Config) {}, p, fixed...)
}

func newRigWith(t *testing.T, change func(*sim.Config), p pool.Pool, fixed ...sim.Machine) *rig {
	t.Parallel()
	cfg := sim.Config{Seed: 1, Masters: 3, Slaves: -1, Frameworks: -1, Faults: sim.NoFaults, MaxSteps: 1 << 40, CheckEvery: 100,
		Runs: func(_ *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
			d, _ := time.ParseDuration(task.Command.Value)
			return d, offer.Exit{}
		}}
	change(&cfg)
	r := &rig{T: t, world: sim.New(cfg)}
	r.world.Calm()
	for _, m := range fixed {
		r.world.AddSlave(m)
	}
	r.ended = map[offer.TaskID]launcher.Outcome{}
	var err error
	r.launcher, err = launcher.New(launcher.Config{Core: core.Config{Roles: []string{"a"}}, OnOutcome: func(_ context.Context, _ *launcher.Launcher, o launcher.Outcome) error {
		if o.Kind == core.Ended {
			r.done++
			r.ended[o.Task] = o
		}
		return nil
	}})
	require.NoError(t, err)
	d, err := driven.New(t.Context(), framework.Config{Name: "jobs", Roles: []string{"a"}, FailoverTimeout: time.Hour, Capabilities: offer.PartitionAware}, r.launcher)
	require.NoError(t, err)
	r.guest = r.world.Attach(d)
	d.BindClock(r.guest.Now, r.guest.After)
	r.cloud = cloud.New(r.world)
	r.driver = cloud.Drive(r.world, r.cloud)
	r.pass(30 * time.Second)
	require.NoError(t, r.driver.Set(p))
	r.pass(time.Second)
	return r
}

func (r *rig) pass(d time.Duration) {
	r.Helper()
	r.world.Advance(d)
	require.Nil(r, r.world.Failed())
}

func (r *rig) until(what string, limit time.Duration, done func() bool) {
	r.Helper()
	for end := r.world.Now().Add(limit); !done(); r.pass(250 * time.Millisecond) {
		if r.world.Now().After(end) {
			r.Fatalf("not within %v: %s\n%+v\n%s", limit, what, r.status(), r.queue())
		}
	}
}

func (r *rig) task(cpus int, runs time.Duration) launcher.Task {
	r.tasks++
	return launcher.Task{Task: offer.Task{ID: offer.TaskID(fmt.Sprint("t", r.tasks)), Resources: resource.Must(fmt.Sprint("mem:64;cpus:", cpus)),
		Command: &offer.Command{Value: runs.String()}}}
}

func (r *rig) submit(n, cpus int, runs time.Duration, changes ...func(*launcher.Task)) {
	for range n {
		t := r.task(cpus, runs)
		for _, change := range changes {
			change(&t)
		}
		require.NoError(r, r.launcher.Submit(t))
	}
}

func (r *rig) gang(n, cpus int, runs time.Duration) {
	g := launcher.Group{ID: fmt.Sprint("g", r.tasks)}
	for range n {
		g.Tasks = append(g.Tasks, r.task(cpus, runs))
	}
	require.NoError(r, r.launcher.SubmitGroup(g))
}

func (r *rig) runs(n int) {
	r.Helper()
	r.until(fmt.Sprint(n, " tasks run"), 5*time.Minute, func() bool { return r.world.Running() == n })
}

func (r *rig) status() pool.Status {
	if r.driver.Core == nil || r.driver.Core.Pools() == 0 {
		return pool.Status{}
	}
	return r.driver.Core.Statuses(r.world.Now())[0]
}

func (r *rig) queue() (text string) {
	if v := r.world.Leading(); v != nil {
		for _, d := range v.Queue() {
			text += d.State.String() + ": " + d.Message + "\n"
		}
	}
	return text
}

func (r *rig) says(text string) {
	r.Helper()
	r.until("the queue says "+text, 10*time.Second, func() bool { return strings.Contains(r.queue(), text) })
}

func (r *rig) problems() (codes []string) {
	for _, p := range r.driver.Core.Problems() {
		codes = append(codes, p.Code)
	}
	return codes
}

func (r *rig) made() (types []string) {
	for _, in := range r.cloud.Instances {
		types = append(types, in.Type)
	}
	return types
}

// settles waits until all work is done and nothing is left of any machine.
func (r *rig) settles() {
	r.Helper()
	r.until("all has ended", time.Hour, func() bool { return r.done == r.tasks && len(r.cloud.Running()) == 0 && r.driver.Stored() == 2 })
	assert.Zero(r, r.cloud.Killed, "tasks that were killed")
	assert.Empty(r, r.driver.Tokens)
	for s := range r.world.Leading().Slaves() {
		if len(s.Attributes) > 0 && strings.HasPrefix(s.Attributes[0].Name, "meros.") {
			assert.Equal(r, mastercore.SlaveGone, s.State, s.ID)
		}
	}
}

func TestPool_GrowsFromNoneAndShrinksToNone(t *testing.T) {
	r := newRig(t, poolOf(10, small, large))
	r.submit(20, 1, time.Minute)
	r.until("the provider is called", 3*time.Second, func() bool { return len(r.cloud.Instances) > 0 })
	r.says("waiting: waits for a new slave: 2 machines are booting in pool p")
	r.runs(20)
	assert.Equal(t, []string{"large", "small"}, r.made())
	r.settles()
	assert.Len(t, r.cloud.Instances, 2)
	assert.InEpsilon(t, r.cloud.Hours(), r.status().Hours, 0.05)
}

func TestPool_AddsNothingForWorkThatStartsBeforeABoot(t *testing.T) {
	r := newRig(t, poolOf(10, small), sim.Machine{Resources: resource.Must("cpus:4;mem:4096")})
	r.submit(1, 4, 30*time.Second, func(t *launcher.Task) { t.Task.MaxCompletion = 40 * time.Second })
	r.runs(1)
	r.submit(1, 4, time.Second)
	r.settles()
	assert.Empty(t, r.made())
}

func TestPool_AddsAMachineForALateRun(t *testing.T) {
	r := newRig(t, poolOf(10, small), sim.Machine{Resources: resource.Must("cpus:4;mem:4096")})
	r.submit(1, 2, 7*time.Hour, func(t *launcher.Task) { t.Task.MaxCompletion = 8 * time.Hour })
	r.runs(1)
	require.NoError(t, r.driver.Set(pool.Pool{Name: "p", Provider: "fake", Types: []pool.Type{{Name: "tiny", Resources: "cpus:1;mem:4096"}}, Max: 10}))
	r.submit(1, 3, time.Hour, func(t *launcher.Task) { t.Patient = true })
	r.pass(2 * time.Minute) // its plan lends its room by now

	require.NoError(t, r.driver.Set(poolOf(10, small)))
	r.runs(2)
	assert.Equal(t, []string{"small"}, r.made())
}

func TestPool_Limits(t *testing.T) {
	quota := func(r *rig) {
		require.NoError(r, r.world.Operate(message.Operate{Verb: message.VerbSetQuota, Role: "a", Force: true, Limit: resource.Must("cpus:8").Quantities()}))
	}
	for name, c := range map[string]struct {
		change   func(*pool.Pool)
		work     func(*rig)
		machines int
		says     string
	}{
		"Max":       {func(p *pool.Pool) { p.Max = 2 }, func(r *rig) { r.submit(5, 4, time.Hour) }, 2, "pool p is limited by its maximum of 2 machines"},
		"Cost":      {func(p *pool.Pool) { p.MaxCostPerHour = 3.5 }, func(r *rig) { r.submit(5, 4, time.Hour) }, 3, "limited by its cost of 3.5 an hour"},
		"Quota":     {func(*pool.Pool) {}, func(r *rig) { quota(r); r.submit(5, 4, time.Hour) }, 2, "quota limit of role a"},
		"Role":      {func(p *pool.Pool) { p.Roles = []string{"b"} }, func(r *rig) { r.submit(1, 4, time.Hour) }, 0, "cannot start"},
		"TooLarge":  {func(*pool.Pool) {}, func(r *rig) { r.submit(1, 5, time.Hour) }, 0, "no machine type of a pool can hold it"},
		"Gang":      {func(p *pool.Pool) { p.Max = 2 }, func(r *rig) { r.gang(3, 4, time.Hour) }, 0, "a gang gets all its machines or none"},
		"WholeGang": {func(p *pool.Pool) { p.Max = 3 }, func(r *rig) { r.gang(6, 2, time.Hour) }, 3, ""},
		"Min":       {func(p *pool.Pool) { p.Min = 2 }, func(*rig) {}, 2, ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := poolOf(10, small)
			c.change(&p)
			r := newRig(t, p)
			c.work(r)
			r.pass(4 * time.Minute)
			assert.Len(t, r.cloud.Instances, c.machines)
			assert.Len(t, r.cloud.Running(), c.machines)
			r.says(c.says)
		})
	}
}

// The leader dies at each write and call of a machine's life in turn, and while a call is in flight.
func TestPool_LeaderDiesAroundACall(t *testing.T) {
	for at := range 11 {
		for _, inFlight := range []bool{false, true} {
			t.Run(fmt.Sprint(at, inFlight), func(t *testing.T) {
				r := newRig(t, poolOf(5, small))
				r.cloud.Lag, r.cloud.Boot = 20*time.Second, 30*time.Second
				seen := 0
				r.driver.Before = func(e poolcore.Effect) bool {
					switch e.(type) {
					case poolcore.List, poolcore.Note, poolcore.Supply:
						return true
					}
					if seen++; seen == at+1 && inFlight {
						r.world.After(time.Millisecond, r.driver.KillLeader)
					}
					return seen != at+1 || inFlight
				}
				r.submit(1, 4, 10*time.Second)
				r.settles()
				assert.Greater(t, seen, at, "the leader has died")
				assert.Len(t, r.cloud.Instances, 1)
			})
		}
	}
}

func TestPool_TypeHasNoCapacity(t *testing.T) {
	r := newRig(t, poolOf(10, small, large))
	r.cloud.Full = map[string]bool{"small": true}
	r.submit(1, 4, time.Hour)
	r.until("another type is tried", 5*time.Second, func() bool { return len(r.cloud.Instances) == 1 })
	r.cloud.Full = nil
	r.pass(170 * time.Second)
	r.submit(4, 4, time.Hour)
	r.pass(15 * time.Second)
	assert.Equal(t, []string{"large", "large"}, r.made())
	r.submit(4, 4, time.Hour)
	r.runs(9)
	assert.Equal(t, []string{"large", "large", "small"}, r.made())
}

// Tenants read the queue, so only the status has the provider's own words.
func TestPool_AvoidedTypeSaysWhy(t *testing.T) {
	r := newRig(t, poolOf(10, small))
	r.cloud.Full = map[string]bool{"small": true}
	r.submit(1, 4, time.Hour)
	r.says("pool p avoids type small for now: the provider has no capacity\n")
	assert.Contains(t, fmt.Sprint(r.status().Types), "small: no capacity")
}

func TestPool_MachinesNeverRegister(t *testing.T) {
	r := newRig(t, poolOf(10, small))
	r.cloud.Duds = map[string]bool{"small": true}
	r.submit(1, 4, time.Second)
	r.pass(12 * time.Minute)
	r.driver.KillLeader()
	r.pass(2 * time.Minute)
	assert.Len(t, r.cloud.Instances, 3)
	assert.Empty(t, r.cloud.Running())
	assert.Equal(t, []string{"pool-paused"}, r.problems())
	r.says("pool p is paused")
	r.cloud.Duds = nil
	require.NoError(t, r.driver.Set(poolOf(10, small)))
	r.settles()
}

func TestPool_MachineIsSmallerThanItsType(t *testing.T) {
	r := newRig(t, poolOf(10, small))
	r.cloud.Sizes = map[string]string{"small": "cpus:3;mem:3000"}
	r.submit(1, 4, time.Second)
	r.pass(5 * time.Minute)
	r.driver.KillLeader()
	r.pass(5 * time.Minute)
	assert.Len(t, r.cloud.Instances, 1)
	assert.Empty(t, r.cloud.Running())
	assert.Equal(t, []pool.TypeStatus{{Name: "small", Resources: "cpus:3;disk:10000;mem:3000", Learnt: true}}, r.status().Types)
	r.says("no machine type of a pool can hold it")
}

// A machine from before the change must not teach its size, nor prove the type useless.
func TestPool_TypeIsMadeLarger(t *testing.T) {
	p := poolOf(10, small)
	r := newRig(t, p)
	r.submit(1, 4, time.Second)
	r.until("it is done", 2*time.Minute, func() bool { return r.done == 1 })
	p.Types = []pool.Type{{Name: small.Name, Resources: large.Resources}}
	require.NoError(t, r.driver.Set(p))
	r.submit(1, 16, time.Minute)
	r.runs(1)
}

func TestPool_SpareMachines(t *testing.T) {
	spare := func(t *testing.T, most int, types ...pool.Type) *rig {
		p := poolOf(most, types...)
		p.IdleTime = 0
		return newRig(t, p)
	}
	// Twelve jobs arrive, a gap apart.
	for name, c := range map[string]struct {
		idleTime, gap        time.Duration
		cpus, most, machines int
	}{
		"Batch":            {0, 0, 1, 64, 3},
		"ShortStream":      {0, 150 * time.Millisecond, 1, 64, 3},
		"SlowStream":       {0, 4 * time.Second, 1, 64, 7},
		"FastStream":       {0, time.Second, 1, 64, 18},
		"WithinTheMaximum": {0, time.Second, 1, 5, 5},
		"TwoForEachTask":   {0, time.Second, 4, 64, 24},
		"IdleTimeIsSet":    {time.Minute, time.Second, 1, 64, 3},
	} {
		t.Run(name, func(t *testing.T) {
			p := poolOf(c.most, small)
			p.IdleTime = c.idleTime
			r := newRig(t, p)
			for range 12 {
				r.submit(1, c.cpus, time.Hour)
				r.pass(c.gap)
			}
			r.runs(12)
			assert.Len(t, r.cloud.Instances, c.machines)
		})
	}
	t.Run("LeaveOneByOne", func(t *testing.T) {
		r := spare(t, 10, small)
		r.submit(3, 4, time.Second)
		r.until("they are done", 2*time.Minute, func() bool { return r.done == 3 })
		idleSince := r.world.Now()
		for n := 3; n > 0; n-- {
			r.until("one leaves", time.Hour, func() bool { return len(r.cloud.Running()) < n })
			assert.InDelta(t, 45/float64(n), r.world.Now().Sub(idleSince).Minutes(), 0.2)
		}
	})
	t.Run("MakeRoomForAnotherType", func(t *testing.T) {
		r := spare(t, 1, small, large)
		r.submit(1, 1, time.Second)
		r.until("it is done", 2*time.Minute, func() bool { return r.done == 1 })
		r.submit(1, 16, time.Minute)
		r.runs(1)
	})
}

// An imagined machine passes a constraint that no real one does.
func TestPool_MachineDoesNotSuitItsDemand(t *testing.T) {
	r := newRig(t, poolOf(10, small))
	r.submit(1, 1, time.Second, func(t *launcher.Task) {
		t.Constraints = []core.Constraint{{Field: "hostname", Op: core.Like, Value: "new-.*"}}
	})
	r.pass(10 * time.Minute)
	assert.Len(t, r.cloud.Instances, 1)
	assert.Empty(t, r.cloud.Running())
	r.says("that this work did not use")
}

func TestPool_ProviderFails(t *testing.T) {
	t.Run("Down", func(t *testing.T) {
		r := newRig(t, poolOf(10, small))
		r.submit(2, 4, 10*time.Minute)
		r.runs(2)
		r.cloud.Down, r.cloud.Calls = true, 0
		r.submit(2, 4, time.Second)
		r.pass(150 * time.Second)
		assert.Less(t, r.cloud.Calls, 20)
		assert.Equal(t, 2, r.world.Running())
		assert.Equal(t, []string{"pool-provider"}, r.problems())
		r.cloud.Down = false
		r.settles()
		assert.Len(t, r.cloud.Instances, 4)
	})
	t.Run("AnswersAreLost", func(t *testing.T) {
		r := newRig(t, poolOf(10, small))
		r.cloud.Mute, r.cloud.Lag = true, time.Hour
		r.submit(1, 4, time.Second)
		r.until("the task is done", 2*time.Minute, func() bool { return r.done == 1 })
		r.cloud.Mute, r.cloud.Lag = false, 0
		r.settles()
		assert.Len(t, r.cloud.Instances, 1)
	})
	t.Run("ListsInPart", func(t *testing.T) {
		r := newRig(t, poolOf(10, small))
		r.cloud.Hide = func(in *cloud.Instance) bool { return in.ID == "i-1" || r.world.Now().Minute()%2 == 0 }
		r.submit(3, 4, 12*time.Minute)
		r.settles()
		assert.Len(t, r.cloud.Instances, 3)
	})
	for name, mute := range map[string]bool{"Unconfirmed": true, "Confirmed": false} {
		t.Run(name+"MachineAppearsAfterItsPoolWasDeleted", func(t *testing.T) {
			r := newRig(t, poolOf(10, small))
			r.cloud.Mute, r.cloud.Lag, r.cloud.LagByID, r.cloud.Duds = mute, 2*time.Minute, time.Minute, map[string]bool{"small": true}
			r.submit(1, 4, time.Second)
			r.until("it is made", 3*time.Second, func() bool { return len(r.cloud.Instances) == 1 })
			require.NoError(t, r.driver.Delete("p", pool.Drain))
			r.cloud.Mute = false
			r.until("the pool has gone", 15*time.Minute, func() bool { return r.driver.Stored() == 0 })
			assert.Empty(t, r.cloud.Running())
		})
	}
}

func TestPool_WorkArrivesDuringARemoval(t *testing.T) {
	for name, c := range map[string]struct {
		when     func(poolcore.Effect) bool
		machines int
	}{
		"BeforeDeactivation": {func(e poolcore.Effect) bool { n, _ := e.(poolcore.Note); return n.Event == "machine removing" }, 1},
		"AfterDeactivation":  {func(e poolcore.Effect) bool { _, is := e.(poolcore.Release); return is }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, poolOf(10, small))
			r.submit(1, 4, time.Second)
			r.driver.Before = func(e poolcore.Effect) bool {
				if r.tasks == 1 && c.when(e) {
					r.submit(1, 4, 2*time.Minute)
					r.world.Advance(500 * time.Millisecond) // the driver is slow
				}
				return true
			}
			r.settles()
			assert.Equal(t, 2, r.tasks)
			assert.Len(t, r.guest.Processes(), 2, "no task was repeated")
			assert.Len(t, r.cloud.Instances, c.machines)
		})
	}
}

func TestPool_SlavesAreCutOff(t *testing.T) {
	for name, c := range map[string]struct{ cut, most, made int }{"All": {4, 10, 4}, "One": {1, 10, 5}, "OneAtTheMaximum": {1, 4, 4}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, poolOf(c.most, small))
			r.submit(4, 4, time.Hour)
			r.runs(4)
			for i := range c.cut {
				r.world.CutSlave(i, 20*time.Minute)
			}
			r.pass(19 * time.Minute)
			assert.Len(t, r.cloud.Instances, c.made)
			assert.Len(t, r.cloud.Running(), c.made)
			assert.Equal(t, []string{"pool-unreachable"}, r.problems())
		})
	}
}

func TestPool_MachinesAreReclaimed(t *testing.T) {
	r := newRig(t, poolOf(5, small))
	r.submit(5, 4, 3*time.Minute)
	r.runs(5)
	for _, in := range r.cloud.Running() {
		r.cloud.End(in)
	}
	r.until("they are replaced", 90*time.Second, func() bool { return r.world.Running() == 5 })
	r.settles()
	assert.Equal(t, 5, r.cloud.Peak)
}

func TestPool_ReclaimNoticeUsesNoRetry(t *testing.T) {
	r := newRig(t, poolOf(5, small))
	r.submit(1, 1, 5*time.Minute, func(t *launcher.Task) { t.Retry = &core.Retry{Losses: 1} })
	r.submit(1, 1, 5*time.Minute, func(t *launcher.Task) { t.Retry = &core.Retry{Losses: core.Never} })
	r.runs(2)
	for i := range 2 { // more often than the first job may be lost
		r.pass(time.Second)
		r.world.Reclaim(i, 2*time.Minute)
		r.until("the machine is deleted before its time", 2*time.Minute, func() bool { return r.cloud.Instances[i].Machine.Ended })
		r.runs(1)
	}
	r.settles()
	repeated, once := r.ended["t1"], r.ended["t2"]
	assert.Equal(t, offer.Finished, repeated.Status.State)
	assert.Zero(t, repeated.Failures+repeated.Losses)
	assert.Equal(t, offer.Killed, once.Status.State)
	assert.Equal(t, "the slave's machine is being reclaimed by its provider", once.Status.Message)
	assert.Len(t, r.guest.Processes(), 4)
}

func TestPool_SnapshotIsRestored(t *testing.T) {
	r := newRig(t, poolOf(10, small))
	r.submit(1, 4, 10*time.Minute)
	r.until("one boots", 3*time.Second, func() bool { return len(r.cloud.Instances) == 1 })
	restore := r.driver.Snapshot()
	r.submit(1, 4, 10*time.Minute)
	r.runs(2)
	r.cloud.Duds = map[string]bool{"small": true}
	r.submit(1, 4, time.Second)
	r.until("a third boots", 3*time.Second, func() bool { return len(r.cloud.Instances) == 3 })
	r.cloud.Duds = nil
	restore()
	r.pass(6 * time.Minute)
	var states []pool.State
	for _, m := range r.status().Machines {
		states = append(states, m.State)
	}
	assert.Equal(t, []pool.State{pool.Busy, pool.Busy, pool.Unclaimed}, states)
	assert.Equal(t, []string{"pool-unclaimed"}, r.problems())
	assert.False(t, r.cloud.Instances[2].Machine.Ended)
	r.cloud.End(r.cloud.Instances[2])
	r.settles()
	assert.Empty(t, r.problems())
}

func TestPool_SnapshotHasDeletedMachines(t *testing.T) {
	r := newRig(t, poolOf(3, small))
	r.submit(3, 4, time.Hour)
	r.runs(3)
	r.pass(5 * time.Second)
	restore := r.driver.Snapshot()
	r.cloud.Hide = func(*cloud.Instance) bool { return true }
	for _, in := range r.cloud.Running() {
		r.cloud.End(in)
	}
	restore()
	r.pass(40 * time.Second)
	require.Equal(t, []string{"pool-unreachable"}, r.problems())
	assert.Contains(t, r.driver.Core.Problems()[0].Message, "3 machines that its provider does not list")
}

func TestPool_GoneSlavesArePruned(t *testing.T) {
	r := newRig(t, poolOf(10, small))
	r.submit(3, 4, time.Second)
	r.settles()
	require.NoError(t, r.driver.Delete("p", pool.IfEmpty))
	assert.Zero(t, r.driver.Stored())
	assert.Len(t, slices.Collect(r.world.Leading().Slaves()), 3)
	r.pass(25 * time.Hour)
	assert.Empty(t, slices.Collect(r.world.Leading().Slaves()))
}

func TestPool_JobsArePacked(t *testing.T) {
	r := newRig(t, poolOf(10, small))
	r.submit(3, 4, time.Second)
	r.until("they are done", 2*time.Minute, func() bool { return r.done == 3 })
	r.submit(3, 1, time.Hour)
	r.pass(2 * time.Minute)
	assert.Len(t, r.cloud.Running(), 1)
	assert.Equal(t, 3, r.world.Running())
}

func TestPool_TaskOnEverySlaveKeepsNoMachine(t *testing.T) {
	r := newRig(t, poolOf(10, small))
	r.submit(1, 1, 20*time.Second)
	r.runs(1)
	r.submit(1, 1, time.Hour, func(t *launcher.Task) {
		t.Slave, t.Task.Labels = "s-1", []resource.Label{{Key: pool.LabelEverySlave, Value: "true"}}
	})
	r.runs(2)
	r.until("it is removed", 2*time.Minute, func() bool { return len(r.cloud.Running()) == 0 })
	r.pass(time.Minute)
	assert.Len(t, r.cloud.Instances, 1)
}

func TestPool_VolumeAvoidsReclaimableMachinesAndKeepsItsOwn(t *testing.T) {
	spot := pool.Type{Name: "spot", Resources: small.Resources, Price: 0.3, Reclaimable: true}
	r := newRig(t, poolOf(10, spot, small))
	r.submit(1, 1, 2*time.Minute)
	r.runs(1)
	r.submit(1, 1, time.Second, func(t *launcher.Task) { t.Volumes = []core.Volume{{Path: "data", Size: resource.Units(10)}} })
	r.pass(6 * time.Minute)
	assert.Equal(t, []string{"spot", "small"}, r.made())
	require.NoError(t, r.driver.Delete("p", pool.Drain))
	r.pass(2 * time.Minute)
	require.Len(t, r.status().Machines, 1)
	assert.Equal(t, "has a persistent volume or a reservation", r.status().Machines[0].Kept)
}

func TestPool_Delete(t *testing.T) {
	r := newRig(t, poolOf(10, small))
	r.submit(2, 4, time.Hour)
	r.runs(2)
	require.ErrorContains(t, r.driver.Delete("p", pool.IfEmpty), "has 2 machines")
	moved := poolOf(10, small)
	moved.Settings = map[string]string{"region": "elsewhere"}
	require.ErrorContains(t, r.driver.Set(moved), "settings: cannot change")
	require.NoError(t, r.driver.Delete("p", pool.Drain))
	r.until("it has gone", time.Minute, func() bool { return r.driver.Stored() == 0 })
	assert.Empty(t, r.cloud.Running())
	assert.Zero(t, r.cloud.Killed, "the drain has ended the tasks first")
}

func TestPool_DryRun(t *testing.T) {
	idle := poolOf(10, small)
	idle.Roles = []string{"b"}
	r := newRig(t, idle)
	r.submit(5, 4, time.Hour)
	r.pass(5 * time.Second)
	plan, err := r.driver.Core.Plan(poolOf(3, small))
	require.NoError(t, err)
	require.Len(t, plan.Add, 1)
	assert.Equal(t, 3, plan.Add[0].Count)
	assert.InDelta(t, 3, plan.CostPerHour, 1e-9)
	require.Len(t, plan.Unserved, 1)
	assert.Regexp(t, "^2 tasks of .*maximum of 3 machines$", plan.Unserved[0])
	r.pass(5 * time.Second)
	assert.Empty(t, r.made())
	assert.Equal(t, idle, r.status().Pool)

	plan, err = r.driver.Core.Plan(idle)
	require.NoError(t, err)
	assert.Empty(t, plan.Unserved, "work in a role that the pool does not serve")
}
