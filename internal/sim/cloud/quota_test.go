package cloud_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

func (r *rig) guarantee(role string, cpus int) {
	amounts := resource.Must(fmt.Sprint("cpus:", cpus)).Quantities()
	require.NoError(r, r.world.Operate(message.Operate{Verb: message.VerbSetQuota, Role: role, Force: true, Guarantee: amounts}))
}

func (r *rig) lend(role string) {
	require.NoError(r, r.world.Operate(message.Operate{Verb: message.VerbSetPreempt, Role: role, Preempt: offer.PreemptGuarantee}))
}

func TestGuarantee_ShortfallIsOrderedWithTheDemand(t *testing.T) {
	jobs := func(n, cpus int) func(*rig) { return func(r *rig) { r.submit(n, cpus, 20*time.Minute) } }
	gang := func(r *rig) { r.gang(3, 4, 20*time.Minute) }
	for name, c := range map[string]struct {
		guarantee, most int
		work            func(*rig)
		machines        int
	}{
		"OnTheSameMachine":  {2, 5, jobs(1, 2), 1},
		"OneMore":           {2, 5, jobs(1, 3), 2},
		"Array":             {12, 20, jobs(10, 4), 13},
		"Gang":              {12, 20, gang, 6},
		"TooLargeForAJob":   {5, 5, jobs(1, 4), 0},
		"TooLargeForAGang":  {13, 20, gang, 0},
		"BeyondTheMaximum":  {4, 3, gang, 0},
		"AsLargeAsThePool":  {20, 5, jobs(10, 4), 0},
		"OnceForAllDemands": {4, 20, func(r *rig) { gang(r); gang(r) }, 7},
	} {
		t.Run(name, func(t *testing.T) {
			r := newSlowRig(t, poolOf(c.most, small))
			r.guarantee("web", c.guarantee)
			c.work(r)
			r.pass(15 * time.Minute)
			require.Len(t, r.cloud.Instances, c.machines)
			assert.Len(t, r.cloud.Running(), c.machines)

			if c.machines == 0 {
				require.Equal(t, []string{"pool-guarantee"}, r.problems())
				assert.Contains(t, r.driver.Core.Problems()[0].Advice, "meros quota web --preempt")
				r.lend("web")
			} else {
				assert.Equal(t, r.tasks, r.world.Running())
			}
			r.settles()
			assert.Empty(t, r.problems())
		})
	}
}

func TestGuarantee_MachinesBootFarApart(t *testing.T) {
	p := poolOf(5, small)
	p.BootTimeout = 20 * time.Minute
	r := newSlowRig(t, p)
	r.guarantee("web", 4)
	r.cloud.Capacity = map[string]int{"small": 1}
	r.submit(1, 4, time.Hour)
	r.pass(time.Minute)
	r.cloud.Capacity = nil
	r.cloud.Boot = 10 * time.Minute
	r.pass(14 * time.Minute)
	assert.Equal(t, 1, r.world.Running())
	assert.Len(t, r.cloud.Instances, 2)
}

func TestGuarantee_OfItsOwnRoleAddsNothing(t *testing.T) {
	r := newSlowRig(t, poolOf(10, small))
	r.guarantee("a", 16)
	r.guarantee("web", 16)
	r.submit(1, 4, time.Minute)
	r.settles()
	assert.Len(t, r.cloud.Instances, 1)
}

func TestGuarantee_UnderAnAllocatorWithoutBalance(t *testing.T) {
	r := newRigWith(t, func(cfg *sim.Config) {
		cfg.NewAllocator = func(c allocator.Config) allocator.Allocator { return struct{ allocator.Planning }{allocator.New(c)} }
	}, poolOf(10, small))
	r.guarantee("web", 2)
	r.submit(1, 4, time.Minute)
	r.settles()
	assert.Len(t, r.cloud.Instances, 2)
}

func TestGuarantee_KeepsAVolumeOut(t *testing.T) {
	for guarantee, machines := range map[int]int{2: 0, 4: 1, 8: 2, 40: 0} {
		t.Run(fmt.Sprint(guarantee), func(t *testing.T) {
			r := newSlowRig(t, poolOf(20, small), sim.Machine{Resources: resource.Must(small.Resources)})
			r.guarantee("web", guarantee)
			r.lend("web")
			r.pass(10 * time.Second)
			r.submit(1, 2, time.Hour, func(t *launcher.Task) { t.Volumes = []core.Volume{{Path: "data", Size: resource.Units(10)}} })
			r.pass(10 * time.Minute)
			assert.Len(t, r.cloud.Instances, machines)
			if guarantee == 40 {
				assert.Equal(t, []string{"pool-guarantee"}, r.problems())
			} else {
				assert.Equal(t, 1, r.world.Running())
			}
		})
	}
}
