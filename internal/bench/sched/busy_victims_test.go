package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestVictims_OneCPUDoesNotCostALargeGang(t *testing.T) {
	d := newDay()
	d.addSlaves(20, cpus(16), "a")
	d.add(dayJob{role: "hpc", size: cpus(16), count: 11, gang: true})
	d.add(dayJob{role: "batch", at: later / 2, size: cpus(1), count: 144})
	d.guarantee("web", cpus(1))
	d.add(dayJob{role: "web", at: later, size: cpus(1)})

	assert.Equal(t, 1, d.play(t).Kills)
}

func TestVictims_AGangThatMustDieSparesOthers(t *testing.T) {
	d := newDay()
	d.addSlaves(10, cpus(8), "a")
	d.add(dayJob{role: "hpc", size: cpus(8), count: 6, gang: true})
	singles := d.add(dayJob{role: "batch", at: later / 2, size: cpus(1), count: 32})
	d.guarantee("web", cpus(50))
	d.add(dayJob{role: "web", at: later, size: cpus(1), count: 50})

	assert.Equal(t, 2, d.play(t).progress[singles].kills)
}

func TestVictims_PriorityCountsForAGang(t *testing.T) {
	d := newDay()
	d.addSlaves(4, cpus(4), "a")
	gang := d.add(dayJob{role: "batch", size: cpus(1), count: 12, gang: true})
	d.add(dayJob{role: "batch", at: later / 2, size: cpus(1), count: 4, priority: 5})
	d.guarantee("web", cpus(1))
	d.add(dayJob{role: "web", at: later, size: cpus(1)})

	assert.Equal(t, 12, d.play(t).progress[gang].kills)
}

func TestVictims_TheRoleFurthestAboveItsSharePays(t *testing.T) {
	for _, tc := range []struct{ old, young, youngKeeps int }{{72, 8, 8}, {40, 40, 20}} {
		d := newDay()
		d.addSlaves(10, cpus(8), "a")
		d.add(dayJob{role: "old", size: cpus(1), count: tc.old})
		young := d.add(dayJob{role: "young", at: later / 2, size: cpus(1), count: tc.young})
		d.guarantee("web", cpus(40))
		d.add(dayJob{role: "web", at: later, size: cpus(1), count: 40})

		assert.Equal(t, tc.youngKeeps, d.play(t).progress[young].running, "%+v", tc)
	}
}

func TestVictims_BorrowedGPUsComeBackFromFullCPUs(t *testing.T) {
	d := newDay()
	d.addSlaves(1, size{8, 2}, "a")
	d.guarantee("web", cpus(4))
	d.guarantee("ml", size{gpus: 2})
	d.add(dayJob{role: "web", size: size{1, 1}, count: 2})
	d.add(dayJob{role: "batch", at: later / 2, size: cpus(1), count: 10})
	job := d.add(dayJob{role: "ml", at: later, size: size{1, 1}, count: 2})
	d.length = 12 * time.Minute

	r := d.play(t)
	assert.Less(t, r.waitOf(job), soon)
	assert.Zero(t, r.progress[job].kills)
}

func TestVictims_UnansweredGrantsAreNotBorrowed(t *testing.T) {
	d := newDay()
	d.addSlaves(4, cpus(8), "a")
	d.guarantee("a", cpus(16))
	d.guarantee("b", cpus(16))
	old := d.add(dayJob{role: "a", size: cpus(1), count: 16})
	d.add(dayJob{role: "a", at: later, size: cpus(1), count: 16})
	job := d.add(dayJob{role: "b", at: later + time.Millisecond, size: cpus(1), count: 16})

	r := d.play(t)
	assert.Less(t, r.waitOf(job), soon)
	assert.Zero(t, r.progress[old].kills)
}

func TestTruce_DoesNotShieldOldTasks(t *testing.T) {
	d := newDay()
	d.addSlaves(1, size{2, 2}, "gpu")
	d.guarantee("web", cpus(4))
	d.guarantee("ml", size{gpus: 2})
	d.add(dayJob{role: "web", size: size{1, 1}, count: 2})
	d.fill(2, cpus(1), "cpu", "ml")
	d.length = 15 * time.Minute
	for at := later; at < d.length; at += 4 * time.Minute {
		d.add(dayJob{role: "web", at: at, size: cpus(1), rack: "cpu", runs: time.Minute})
	}
	job := d.add(dayJob{role: "ml", at: time.Minute, size: size{1, 1}})

	assert.InDelta(t, 4*time.Minute, d.play(t).waitOf(job), float64(soon))
}

func TestTruce_DoesNotShieldBorrowersFromAGuarantee(t *testing.T) {
	d := newDay()
	d.addSlaves(2, cpus(4), "a")
	d.guarantee("a", cpus(4))
	d.guarantee("b", cpus(4))
	d.add(dayJob{role: "b", size: cpus(1), count: 8, runs: 30 * time.Second})
	d.add(dayJob{role: "a", at: later, size: cpus(1), count: 8})
	service := d.add(dayJob{role: "b", at: 90 * time.Second, size: cpus(1), count: 2, service: true})

	assert.Less(t, d.play(t).waitOf(service), soon)
}

func TestSlowVictims_TheOwnerGetsWhatComesFreeMeanwhile(t *testing.T) {
	for _, slaves := range []int{1, 4} {
		d := newDay()
		d.addSlaves(slaves, cpus(4/slaves), "a")
		d.add(dayJob{role: "batch", size: cpus(1), runs: 61 * time.Second, grace: 10 * time.Minute})
		d.add(dayJob{role: "batch", at: later / 2, size: cpus(1), count: 10, grace: 10 * time.Minute})
		d.guarantee("web", cpus(2))
		array := d.add(dayJob{role: "web", at: later, size: cpus(1), count: 2})

		r := d.play(t)
		assert.Equal(t, 1, r.progress[array].running, "%d slaves", slaves)
		assert.Equal(t, 2, r.Kills, "%d slaves", slaves)
	}
}

func TestGuaranteeHeld_WhileJobsTurnOver(t *testing.T) {
	for guarantee, listed := range map[int]bool{4: false, 8: true} {
		d := newDay()
		d.addSlaves(1, cpus(4), "a")
		d.fill(1, cpus(4), "b", "batch")
		d.guarantee("web", cpus(guarantee))
		d.add(dayJob{role: "web", size: cpus(1), count: 100, rack: "a", runs: 20 * time.Second})

		assert.Equal(t, listed, d.play(t).lists("guarantee-held"), "a guarantee of %d", guarantee)
	}
}

func TestGuaranteeHeld_NotForAStreamThatIsServed(t *testing.T) {
	d := newDay()
	d.addSlaves(10, cpus(8), "a")
	d.add(dayJob{role: "batch", size: cpus(1), count: 200, grace: 5 * time.Second})
	d.guarantee("web", cpus(80))
	for at := later; at < d.length; at += 2 * time.Second {
		d.add(dayJob{role: "web", at: at, size: cpus(1)})
	}

	assert.False(t, d.play(t).lists("guarantee-held"))
}
