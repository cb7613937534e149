package cloud_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/poolcore"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/pool"
)

var dear = pool.Type{Name: "dear", Resources: small.Resources, Price: 2}

// newSlowRig is a rig in which hours are cheap.
func newSlowRig(t *testing.T, p pool.Pool, fixed ...sim.Machine) *rig {
	r := newRigWith(t, func(cfg *sim.Config) { cfg.PingInterval = mastercore.MesosPingInterval }, p, fixed...)
	r.driver.Every = 4 * time.Second
	return r
}

// newShortRig has a gang that needs four machines of which the cloud gives three.
func newShortRig(t *testing.T, change func(*pool.Pool)) *rig {
	p := poolOf(10, small)
	p.BootTimeout = 10 * time.Minute
	change(&p)
	r := newSlowRig(t, p)
	r.cloud.Capacity = map[string]int{"small": 3}
	r.gang(4, 4, time.Hour)
	r.pass(20 * time.Second)
	return r
}

func TestGang_IsRefusedInPart(t *testing.T) {
	unchanged := func(*pool.Pool) {}
	t.Run("WaitDoublesAndOutlastsFailovers", func(t *testing.T) {
		r := newShortRig(t, func(p *pool.Pool) { p.IdleTime = 0 })
		require.Equal(t, []string{"pool-capacity"}, r.problems())
		assert.Contains(t, r.driver.Core.Problems()[0].Message, "small: no capacity")
		assert.NotContains(t, r.queue(), "small: no capacity", "tenants read the queue")

		for i, wait := range []float64{10, 20, 40, 80, 160, 240, 240} {
			r.pass(5 * time.Minute)
			r.driver.KillLeader()
			r.pass(7 * time.Minute)
			require.Empty(t, r.cloud.Running())
			r.driver.KillLeader()
			r.pass(time.Minute)
			require.Equal(t, []string{"pool-capacity"}, r.problems())

			r.until("it orders again", 5*time.Hour, func() bool { return len(r.cloud.Running()) == 3 })
			require.InDelta(t, wait, r.world.Now().Sub(r.cloud.Instances[3*i].Ended).Minutes(), 1)
		}
	})
	for _, timeout := range []time.Duration{2 * time.Minute, 10 * time.Minute} {
		t.Run("RetryCompletesIt/"+timeout.String(), func(t *testing.T) {
			r := newShortRig(t, func(p *pool.Pool) { p.BootTimeout = timeout })
			r.cloud.Capacity = nil
			r.runs(4)
			assert.Len(t, r.cloud.Instances, 4)
			assert.Empty(t, r.problems())
			r.gang(4, 4, time.Hour)
			r.runs(8)
		})
	}
	t.Run("LongBootTimeout", func(t *testing.T) {
		r := newShortRig(t, func(p *pool.Pool) { p.BootTimeout = 24 * time.Hour })
		r.pass(32 * time.Minute)
		assert.Empty(t, r.cloud.Running())
	})
	t.Run("AnotherTypeCompletesIt", func(t *testing.T) {
		r := newShortRig(t, func(p *pool.Pool) { p.Types = append(p.Types, dear) })
		r.runs(4)
		assert.Equal(t, []string{"small", "small", "small", "dear"}, r.made())
		assert.Empty(t, r.problems())
	})
	t.Run("OnlySmallerOrdersGoOn", func(t *testing.T) {
		r := newShortRig(t, func(p *pool.Pool) { p.Min = 1 })
		r.pass(13 * time.Minute)
		r.gang(4, 4, time.Hour)
		r.pass(time.Minute)
		assert.Len(t, r.cloud.Instances, 3)
		assert.Len(t, r.cloud.Running(), 1)
		r.gang(3, 4, time.Hour)
		r.runs(3)
	})
	t.Run("SettingThePoolEndsTheWait", func(t *testing.T) {
		r := newShortRig(t, unchanged)
		r.pass(12 * time.Minute)
		r.cloud.Capacity = nil
		require.NoError(t, r.driver.Set(r.status().Pool))
		r.runs(4)
	})
	t.Run("BusyMachineStays", func(t *testing.T) {
		r := newShortRig(t, unchanged)
		r.submit(1, 1, time.Hour)
		r.pass(12 * time.Minute)
		assert.Len(t, r.cloud.Running(), 1)
		assert.Equal(t, 1, r.world.Running())
		assert.Zero(t, r.cloud.Killed)
	})
}

// An order that is refused whole has cost nothing, so no wait follows.
func TestGang_IsRefusedWhole(t *testing.T) {
	r := newSlowRig(t, poolOf(20, small))
	r.cloud.Full = map[string]bool{"small": true}
	r.gang(20, 4, time.Hour)
	r.pass(20 * time.Minute)
	assert.Equal(t, []string{"pool-capacity"}, r.problems())
	r.cloud.Full = nil
	r.runs(20)
}

func TestMinimum_MakesWayForWork(t *testing.T) {
	full := func(t *testing.T, machines int, cost float64) *rig {
		p := poolOf(machines, small, large)
		p.Min = machines
		p.MaxCostPerHour = cost
		r := newSlowRig(t, p)
		r.pass(3 * time.Minute)
		return r
	}
	t.Run("Job", func(t *testing.T) {
		r := full(t, 2, 0)
		r.submit(1, 16, time.Hour)
		r.runs(1)
		assert.Equal(t, []string{"small", "small", "large"}, r.made())
	})
	t.Run("Gang", func(t *testing.T) {
		r := full(t, 12, 0)
		r.gang(11, 16, time.Hour)
		r.runs(11)
		assert.Len(t, r.cloud.Instances, 12+11)
		assert.Equal(t, 12, r.cloud.Peak)
	})
	t.Run("NotIfTheOrderCostsTooMuch", func(t *testing.T) {
		r := full(t, 2, 5)
		r.gang(2, 16, time.Hour)
		r.pass(10 * time.Minute)
		assert.Len(t, r.cloud.Instances, 2)
		assert.Len(t, r.cloud.Running(), 2)
	})
	t.Run("EverLessOftenForATypeThatIsRefused", func(t *testing.T) {
		r := full(t, 1, 0)
		r.cloud.Full = map[string]bool{"large": true}
		r.submit(1, 16, time.Hour)
		r.pass(time.Hour)
		assert.Len(t, r.cloud.Instances, 1+3)
		assert.Equal(t, []string{"pool-capacity"}, r.problems())
	})
	t.Run("EverLessOftenForATypeThatIsNeverConfirmed", func(t *testing.T) {
		r := full(t, 1, 0)
		p := r.status().Pool
		p.BootTimeout = 10 * time.Minute
		require.NoError(t, r.driver.Set(p))
		r.cloud.Vague = true
		r.cloud.Full = map[string]bool{"large": true}
		r.submit(1, 16, time.Hour)
		r.pass(90 * time.Minute)
		assert.Equal(t, 1+3, len(r.cloud.Instances))
	})
	t.Run("WaitingWorkFillsItFirst", func(t *testing.T) {
		r := full(t, 0, 0)
		r.submit(1, 16, time.Hour)
		r.pass(10 * time.Second)
		p := poolOf(2, small, large)
		p.Min = 1
		require.NoError(t, r.driver.Set(p))
		r.runs(1)
		assert.Equal(t, []string{"large"}, r.made())
	})
}

func TestProviderProblem_EndsAfterLostAnswers(t *testing.T) {
	r := newSlowRig(t, poolOf(10, small))
	r.cloud.Mute = true
	r.cloud.Lag = time.Minute
	r.submit(1, 4, time.Hour)
	r.pass(40 * time.Second)
	require.Equal(t, []string{"pool-provider"}, r.problems())
	r.pass(80 * time.Second)
	r.cloud.Mute = false
	r.pass(30 * time.Second)
	assert.Empty(t, r.problems())
}

// Listings work all along, which says nothing about creations.
func TestProviderProblem_StaysWhileCreationsFail(t *testing.T) {
	r := newSlowRig(t, poolOf(10, small))
	r.cloud.Duds = map[string]bool{"small": true}
	r.cloud.Lag = time.Hour
	r.submit(1, 4, time.Hour)
	r.driver.Before = r.muteCreations
	for range 30 {
		r.pass(30 * time.Second)
		require.Equal(t, []string{"pool-provider"}, r.problems())
	}
}

func (r *rig) muteCreations(e poolcore.Effect) bool {
	switch e.(type) {
	case poolcore.Create:
		r.cloud.Mute = true
	case poolcore.Delete:
		r.cloud.Mute = false
	}
	return true
}

// A machine that the provider may yet refuse cannot stand in for an idle one.
func TestMinimum_IsNotReplacedByRefusedMachines(t *testing.T) {
	p := poolOf(2, small, large)
	p.Min = 1
	r := newSlowRig(t, p)
	r.cloud.Full = map[string]bool{"large": true}
	r.submit(1, 16, time.Hour)
	r.pass(15 * time.Minute)
	assert.Equal(t, []string{"small"}, r.made())
}

func TestGang_LargeOrderIsRefusedInPart(t *testing.T) {
	testenv.Integration(t)
	r := newSlowRig(t, poolOf(pool.MaxMachines, small))
	r.guarantee("web", 4*200)
	r.cloud.Capacity = map[string]int{"small": 350}
	r.gang(200, 4, time.Hour)
	r.pass(8 * time.Minute)
	assert.Equal(t, 350, len(r.cloud.Instances))
	assert.Zero(t, len(r.cloud.Running()))
	assert.Equal(t, []string{"pool-capacity"}, r.problems())
}

// A provider need not say that it has no capacity. The pool then learns it from the boot timeout.
func TestGang_IsConfirmedInPart(t *testing.T) {
	for name, types := range map[string][]pool.Type{"OneType": {small}, "TypesTakeTurns": {small, dear}} {
		t.Run(name, func(t *testing.T) {
			p := poolOf(10, types...)
			p.BootTimeout = 5 * time.Minute
			r := newSlowRig(t, p)
			r.cloud.Vague = true
			r.cloud.Capacity = map[string]int{"small": 3, "dear": 0}
			r.gang(4, 4, time.Hour)

			r.pass(19 * time.Minute)
			assert.Zero(t, len(r.cloud.Running()))
			r.pass(101 * time.Minute)
			assert.Equal(t, 4*3, len(r.cloud.Instances), "after waits of 10, 20 and 40 minutes")
		})
	}
}

func TestGang_LastMachineNeverBoots(t *testing.T) {
	r := newSlowRig(t, poolOf(10, small, dear))
	r.cloud.Capacity = map[string]int{"small": 3}
	r.cloud.Duds = map[string]bool{"dear": true}
	r.gang(4, 4, time.Hour)

	r.pass(20 * time.Minute)
	assert.Contains(t, r.problems(), "pool-paused")
	assert.Zero(t, len(r.cloud.Running()))
}

func TestGang_IsReturnedInAllPools(t *testing.T) {
	r := newSlowRig(t, poolOf(4, small))
	other := poolOf(4, dear)
	other.Name = "q"
	require.NoError(t, r.driver.Set(other))
	r.cloud.Capacity = map[string]int{"small": 2, "dear": 1}
	r.gang(4, 4, time.Hour)

	r.pass(12 * time.Minute)
	assert.Equal(t, []string{"small", "small", "dear"}, r.made())
	assert.Empty(t, r.cloud.Running())

	r.cloud.Capacity = nil
	r.runs(4)
}

func TestGang_BeyondEachMaximumAddsNothing(t *testing.T) {
	p := poolOf(2, small)
	r := newSlowRig(t, p)
	p.Name = "q"
	require.NoError(t, r.driver.Set(p))
	r.gang(4, 4, time.Hour)

	r.pass(time.Minute)
	assert.Empty(t, r.made())
	assert.Contains(t, r.queue(), "is limited by its maximum of 2 machines")
}

func TestMinimum_DrawsNoMoreWorkThanFillsIt(t *testing.T) {
	for least, want := range map[int][]string{
		1: {"small", "small", "small", "dear"},
		3: {"dear", "dear", "dear"},
	} {
		t.Run(fmt.Sprint(least), func(t *testing.T) {
			r := newSlowRig(t, poolOf(0, small))
			other := poolOf(0, dear)
			other.Name = "q"
			require.NoError(t, r.driver.Set(other))
			r.gang(3, 4, time.Hour)
			r.pass(10 * time.Second)

			other.Min = least
			other.Max = 10
			require.NoError(t, r.driver.Set(other))
			require.NoError(t, r.driver.Set(poolOf(10, small)))
			r.runs(3)
			assert.ElementsMatch(t, want, r.made())
		})
	}
}

func TestMinimum_IsRefilledBesideAStuckDeletion(t *testing.T) {
	for name, makesWay := range map[string]bool{"Ended": false, "MakesWay": true} {
		t.Run(name, func(t *testing.T) {
			p := poolOf(2, small, large)
			p.Min = 1
			r := newSlowRig(t, p)
			r.pass(3 * time.Minute)
			r.driver.Before = func(e poolcore.Effect) bool {
				switch e.(type) {
				case poolcore.Create:
					r.cloud.Mute = false
				case poolcore.Delete:
					r.cloud.Mute = true
				}
				return true
			}

			if makesWay {
				r.gang(2, 16, time.Hour)
				r.pass(9 * time.Minute)
				require.Equal(t, []string{"small"}, r.made(), "the gang needs both places")
			} else {
				r.gang(3, 16, time.Hour)
				r.cloud.End(r.cloud.Instances[0])
			}
			r.pass(2 * time.Minute)
			require.Equal(t, pool.Deleting, r.status().Machines[0].State)
			assert.Equal(t, []string{"small", "small"}, r.made())
		})
	}
}

// A launcher gives a gang's demand another number when it restarts, or gets the gang again.
func TestGang_KeepsItsOrderUnderANewNumber(t *testing.T) {
	for id, kept := range map[string]int{"g0": 3, "other": 0} {
		t.Run(id, func(t *testing.T) {
			r := newShortRig(t, func(*pool.Pool) {})
			require.NoError(t, r.launcher.Kill("g0", nil))
			r.driver.KillLeader()
			r.pass(20 * time.Second)
			again := launcher.Group{ID: id}
			for range 4 {
				again.Tasks = append(again.Tasks, r.task(4, time.Hour))
			}
			require.NoError(t, r.launcher.SubmitGroup(again))

			r.pass(8 * time.Minute)
			assert.Equal(t, kept, len(r.cloud.Running()))
			r.pass(3 * time.Minute)
			assert.Zero(t, len(r.cloud.Running()), "the deadline has not moved")
		})
	}
}

// A '#' in a gang's own ID is not the one before its demand's number.
func TestGang_KeepsItsOrderWithAHashInItsID(t *testing.T) {
	for id, kept := range map[string]int{"a#b": 3, "a#c": 0} {
		t.Run(id, func(t *testing.T) {
			p := poolOf(10, small)
			p.BootTimeout = 10 * time.Minute
			r := newSlowRig(t, p)
			r.cloud.Capacity = map[string]int{"small": 3}
			submit := func(id string) {
				gang := launcher.Group{ID: id}
				for range 4 {
					gang.Tasks = append(gang.Tasks, r.task(4, time.Hour))
				}
				require.NoError(t, r.launcher.SubmitGroup(gang))
			}
			submit("a#b")
			r.pass(20 * time.Second)

			require.NoError(t, r.launcher.Kill("a#b", nil))
			r.driver.KillLeader()
			r.pass(20 * time.Second)
			submit(id)

			r.pass(8 * time.Minute)
			assert.Equal(t, kept, len(r.cloud.Running()))
		})
	}
}

func TestQueue_SaysThatAnIdleMachineMayMakeWay(t *testing.T) {
	p := poolOf(1, small, large)
	p.Min = 1
	r := newSlowRig(t, p)
	r.pass(80 * time.Second)
	r.submit(2, 16, time.Hour)
	r.says("maximum of 1 machine, but may replace an idle machine after its idle time")

	r.runs(1)
	r.pass(10 * time.Second)
	assert.NotContains(t, r.queue(), "may replace")
}

func TestQueue_DoesNotCallUnconfirmedMachinesBooting(t *testing.T) {
	r := newSlowRig(t, poolOf(2, small))
	r.cloud.Down = true
	r.submit(2, 4, time.Hour)
	r.says("pool p waits for its provider to confirm 2 machines")

	r.cloud.Down = false
	r.pass(20 * time.Second)
	r.says("2 machines are booting in pool p")
}
