package cloud_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A slave with room that cannot run a task does not get it. The pool adds one that can.
func TestPool_AddsAMachineForWhatNoSlaveCanDo(t *testing.T) {
	for name, c := range map[string]struct {
		lacks  offer.Abilities
		change func(*launcher.Task)
	}{
		"Files":    {offer.AbilityFiles, func(t *launcher.Task) { t.Task.Files = &offer.Files{Logs: true} }},
		"Pattern":  {offer.AbilityDeepOutputs, func(t *launcher.Task) { t.Task.Files = &offer.Files{Outputs: []string{"**/a"}} }},
		"Bridge":   {offer.AbilityBridge, func(t *launcher.Task) { t.Task.Network = offer.NetworkBridge }},
		"Hostname": {offer.AbilityHostname, func(t *launcher.Task) { t.Task.Hostname = "h" }},
		"Volume":   {offer.AbilityMounts, func(t *launcher.Task) { t.Volumes = []core.Volume{{Path: "/data", Size: resource.Units(1)}} }},
		"Root":     {offer.AbilityRoot, func(t *launcher.Task) { t.Task.Command.User = "root" }},
		"User":     {offer.AbilitySwitchUser, func(t *launcher.Task) { t.Task.Command.User = "www" }},
		"Sbatch":   {offer.AbilitySlurm, func(t *launcher.Task) { t.Task.Command.Value = "meros-slurm" }},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, poolOf(0, small), sim.Machine{Resources: resource.Must(large.Resources), Support: offer.Support{Lacks: c.lacks}})
			r.submit(1, 1, time.Second, c.change)
			r.says("needs " + c.lacks.String() + "; pool p is limited by its maximum of 0 machines")
			r.set(poolOf(3, small))
			r.until("it is done", 3*time.Minute, func() bool { return r.done == 1 })
			assert.Equal(t, offer.Finished, r.ended["t1"].Status.State)
			assert.EqualValues(t, "s-2", r.ended["t1"].Status.SlaveID)
			assert.Len(t, r.cloud.Instances, 1)
		})
	}
}

func TestPool_StopsAddingMachinesThatCannotRunTheTask(t *testing.T) {
	r := newRig(t, poolOf(10, small))
	r.cloud.Support.Lacks = offer.AbilityBridge
	r.submit(1, 1, time.Second, func(t *launcher.Task) { t.Task.Network = offer.NetworkBridge })
	r.pass(90 * time.Second)
	r.says("needs a slave with a bridge")
	r.pass(3 * time.Minute)
	r.submit(1, 1, time.Second, func(t *launcher.Task) { t.Task.Network = offer.NetworkBridge })
	r.pass(time.Minute)
	assert.Len(t, r.cloud.Instances, 1)
	assert.Empty(t, r.cloud.Running())
	r.says("needs a slave with a bridge") // although the machine that showed it is gone
}

func TestPool_TypeWithoutDiskIsTriedOnce(t *testing.T) {
	r := newRig(t, poolOf(3, pool.Type{Name: "s", Resources: "cpus:2;mem:4096"}))
	r.submit(1, 1, time.Second, func(t *launcher.Task) { t.Task.Resources = resource.Must("cpus:1;disk:256") })
	r.settles()
	r.submit(1, 1, time.Second, func(t *launcher.Task) { t.Task.Resources = resource.Must("cpus:1;disk:20000") })
	r.says("no machine type of a pool can hold it")
}

func TestPool_LeavesRoomForTasksOnEverySlave(t *testing.T) {
	onFirstSlave := func(t *launcher.Task) {
		t.Slave = "s-1"
		t.Task.Labels = []resource.Label{{Key: pool.LabelEverySlave, Value: "true"}}
	}
	head := sim.Machine{Resources: resource.Must("cpus:1;mem:64")}
	for name, c := range map[string]struct {
		types       []pool.Type
		tasks, cpus int
		want        []string
	}{
		"LargerType":   {[]pool.Type{small, large}, 1, 4, []string{"large"}},
		"MoreMachines": {[]pool.Type{small}, 2, 2, []string{"small", "small"}},
		"NoOtherType":  {[]pool.Type{small}, 1, 4, []string{"small"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, poolOf(10, c.types...), head)
			r.submit(1, 1, time.Hour, onFirstSlave)
			r.runs(1)
			r.submit(c.tasks, c.cpus, time.Hour)
			r.runs(1 + c.tasks)
			assert.Equal(t, c.want, r.made())
		})
	}
	t.Run("AtZero", func(t *testing.T) {
		r := newRig(t, poolOf(10, small, large))
		r.submit(1, 1, 20*time.Second)
		r.runs(1)
		r.submit(1, 1, time.Hour, onFirstSlave)
		r.until("it is removed", 2*time.Minute, func() bool { return len(r.cloud.Running()) == 0 })
		r.submit(1, 4, time.Hour)
		r.runs(1)
		assert.Equal(t, []string{"small", "large"}, r.made())
	})
}
