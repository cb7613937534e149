package sched

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// around runs a test below and past a bound of the planner.
func around(t *testing.T, below, past int, test func(t *testing.T, d *Day, n int)) {
	testenv.Integration(t)
	for _, n := range []int{below, past} {
		t.Run(fmt.Sprint(n), func(t *testing.T) { test(t, newDay(), n) })
	}
}

// Plans that wait for slow victims do not keep another role from preempting.
func TestBounds_Plans(t *testing.T) {
	around(t, 255, 257, func(t *testing.T, d *Day, n int) {
		slow := d.fill(n, cpus(1), "slow", "batch")
		d.jobs[slow].grace = time.Hour
		d.fill(1, cpus(1), "quick", "batch")
		d.guarantee("ml", cpus(n))
		for range n {
			d.add(dayJob{role: "ml", at: later + 3*time.Second, size: cpus(1), rack: "slow"})
		}
		d.guarantee("web", cpus(1))
		job := d.add(dayJob{role: "web", at: later + 4*time.Second, size: cpus(1)})
		d.length = later + lookEvery

		assert.Less(t, d.play(t).waitOf(job), soon)
	})
}

// Separate jobs preempt in waves of 256.
func TestBounds_SeparateJobs(t *testing.T) {
	around(t, 250, 300, func(t *testing.T, d *Day, n int) {
		d.addSlaves(50, cpus(8), "a")
		d.add(dayJob{role: "batch", size: cpus(1), count: 400, grace: promptGrace})
		d.guarantee("web", cpus(n))
		for range n {
			d.add(dayJob{role: "web", at: later, size: cpus(1)})
		}

		r := d.play(t)
		waves := time.Duration((n + 255) / 256)
		assert.InDelta(t, waves*promptGrace, slices.Max(r.Waits), float64(soon))
		assert.Equal(t, n, r.Kills)
	})
}

func TestBounds_TasksOnASlave(t *testing.T) {
	around(t, 256, 1000, func(t *testing.T, d *Day, n int) {
		d.addSlaves(2, cpus(n), "a")
		d.add(dayJob{role: "batch", size: cpus(1), count: 2 * n})
		d.guarantee("web", cpus(n))
		job := d.add(dayJob{role: "web", at: later, size: cpus(n)})

		assert.Less(t, d.play(t).waitOf(job), soon)
	})
}

func TestBounds_SlavesWithoutVictims(t *testing.T) {
	around(t, 4000, 4500, func(t *testing.T, d *Day, n int) {
		d.guarantee("prod", cpus(n))
		d.fill(n, cpus(1), "old", "prod")
		d.fill(1, cpus(1), "new", "batch")
		d.registerLast(1)
		d.guarantee("web", cpus(2))
		job := d.add(dayJob{role: "web", at: later, size: cpus(1)})
		inVain := d.add(dayJob{role: "web", at: later + lookEvery, size: cpus(1)})
		d.length = later + 2*lookEvery

		r := d.play(t)
		assert.Less(t, r.waitOf(job), soon)
		if n < 4096 {
			assert.Contains(t, r.progress[inVain].status, "no tasks that it may preempt would make room")
		} else {
			assert.Contains(t, r.progress[inVain].status, "has found no victims so far")
		}
	})
}

func TestBounds_Racks(t *testing.T) {
	around(t, 15, 200, func(t *testing.T, d *Day, n int) {
		d.guarantee("prod", cpus(2*n))
		for i := range n {
			d.fill(2, cpus(1), fmt.Sprint("r", i), "prod")
		}
		d.fill(2, cpus(1), "new", "batch")
		d.registerLast(2)
		d.guarantee("ml", cpus(2))
		gang := d.add(dayJob{role: "ml", at: later, size: cpus(1), count: 2, gang: true, together: true})

		assert.Less(t, d.play(t).waitOf(gang), soon)
	})
}

// The job fits only the first slave, and the task that uses up its limit is on the last.
func TestBounds_VictimsUnderALimit(t *testing.T) {
	around(t, 1000, 1100, func(t *testing.T, d *Day, n int) {
		d.addSlaves(1, cpus(1), "first")
		d.addSlaves(n, cpus(1), "idle")
		d.fill(1, cpus(1), "last", "org/batch")
		d.registerLast(n + 1)
		d.registerLast(1)
		d.guarantee("org", cpus(1))
		d.roles[0].limit = cpus(1)
		d.guarantee("org/web", cpus(1))
		job := d.add(dayJob{role: "org/web", at: later, size: cpus(1), rack: "first"})

		assert.Less(t, d.play(t).waitOf(job), soon)
	})
}

// The gang's first search for a plan fails, because one task has no time limit.
func TestBounds_PlanUnderABacklog(t *testing.T) {
	around(t, 10, 1100, func(t *testing.T, d *Day, n int) {
		d.addSlaves(400, cpus(4), "a")
		d.fill(1, cpus(4), "b", "batch")
		d.add(dayJob{role: "batch", size: cpus(1), count: 1599, rack: "a", runs: time.Hour, limited: true})
		d.add(dayJob{role: "batch", size: cpus(1), rack: "a", runs: 30 * time.Second})
		for range n {
			d.add(dayJob{role: "batch", at: later / 2, size: cpus(1), rack: "b"})
		}
		gang := d.add(dayJob{role: "hpc", at: later, size: cpus(4), count: 400, rack: "a", gang: true})
		d.add(dayJob{role: "batch", at: 110 * time.Second, size: cpus(1), rack: "b"}) // any change begins a pass

		assert.Contains(t, d.play(t).progress[gang].status, "starts by")
	})
}

// A wait is listed even if the role that holds the room is beyond the sample of slaves.
func TestBounds_Holder(t *testing.T) {
	around(t, 15, 16, func(t *testing.T, d *Day, n int) {
		d.guarantee("prod", cpus(n))
		d.fill(n, cpus(1), "old", "prod")
		slow := d.fill(1, cpus(1), "new", "batch")
		d.jobs[slow].grace = time.Hour
		d.registerLast(1)
		d.guarantee("web", cpus(1))
		job := d.add(dayJob{role: "web", at: later, size: cpus(1)})

		r := d.play(t)
		assert.True(t, r.lists("guarantee-held"))
		assert.Equal(t, n < 16, strings.Contains(r.progress[job].status, "role batch holds the room"))
	})
}

// Past the slaves that a search compares, it may miss the youngest task, but kills no more than one.
func TestBounds_ComparedSlaves(t *testing.T) {
	around(t, 65, 200, func(t *testing.T, d *Day, n int) {
		d.fill(n, cpus(1), "old", "batch")
		young := d.fill(1, cpus(1), "new", "batch")
		d.jobs[young].at = later / 2
		d.registerLast(1)
		d.guarantee("web", cpus(1))
		job := d.add(dayJob{role: "web", at: later, size: cpus(1)})

		r := d.play(t)
		assert.Less(t, r.waitOf(job), soon)
		assert.Equal(t, 1, r.Kills)
		if n == 65 {
			assert.Equal(t, 1, r.progress[young].kills)
		}
	})
}
