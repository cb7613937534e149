package sched

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
			assert.Contains(t, r.progress[inVain].status, "it cannot free enough by preempting")
		} else {
			assert.Contains(t, r.progress[inVain].status, "has found no tasks to preempt so far")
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
		assert.Equal(t, n < 16, strings.Contains(r.progress[job].status, "role batch has tasks that are slow to stop"))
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

// Role org/batch can spare one task. Only its oldest frees both a slave and the GPU under the limit.
func TestBounds_SlavesTriedUnderALimit(t *testing.T) {
	for _, n := range []int{3, 4, 200} {
		d := newDay()
		d.addSlaves(n, size{1, 1}, "cheap")
		d.add(dayJob{role: "org/batch", at: later / 2, size: cpus(1), count: n, rack: "cheap"})
		d.fill(1, size{1, 1}, "last", "org/batch")
		d.registerLast(1)
		d.guarantee("org", cpus(n+1))
		d.roles[0].limit = size{gpus: 1}
		d.guarantee("org/batch", cpus(n))
		d.guarantee("org/web", cpus(1))
		job := d.add(dayJob{role: "org/web", at: later, size: size{1, 1}})

		r := d.play(t)
		assert.Less(t, r.waitOf(job), startWithin, "%d cheaper slaves", n)
		assert.Equal(t, 1, r.Kills, "%d cheaper slaves", n)
	}
}

// The small job's first search for a plan ahead of the gang fails. Then a task ends early. The pause
// between the searches grows with the backlog, up to 1,024 demands.
func TestBounds_PlanAheadUnderABacklog(t *testing.T) {
	around(t, 1000, 1100, func(t *testing.T, d *Day, n int) {
		const ends = later + 2*time.Second
		d.addSlaves(100, cpus(4), "a")
		d.fill(1, cpus(4), "b", "batch")
		d.add(dayJob{role: "batch", size: cpus(4), count: 99, rack: "a", runs: time.Hour, limited: true})
		d.add(dayJob{role: "batch", size: cpus(2), rack: "a", runs: 10 * time.Minute, limited: true})
		d.add(dayJob{role: "batch", size: cpus(2), rack: "a", runs: ends, early: time.Hour, limited: true})
		for range n {
			d.add(dayJob{role: "batch", at: later / 2, size: cpus(1), rack: "b"})
		}
		d.add(dayJob{role: "hpc", at: later / 2, size: cpus(4), count: 100, rack: "a", gang: true, runs: 20 * time.Minute, limited: true})
		small := d.add(dayJob{role: "hpc", at: later, size: cpus(4), rack: "a", runs: 30 * time.Minute, limited: true})

		plan := d.play(t).progress[small].promise
		require.NotNil(t, plan)
		t.Logf("planned %v after the task has ended", plan.made-ends)
		assert.Greater(t, plan.made, ends)
		assert.Less(t, plan.made, ends+startWithin)
		assert.Less(t, plan.start, 11*time.Minute)
	})
}

// The launcher declares so many demands. In behindBacklog, the first one starts at windowMoves.
const launcherWindow, windowMoves = 4096, later + lookEvery

// behindBacklog queues n jobs of role web and then a last one, which alone can preempt. It returns when
// that one starts.
func (d *Day) behindBacklog(t *testing.T, n int, last size) time.Duration {
	d.guarantee("prod", cpus(2))
	first := d.fill(1, cpus(2), "a", "prod")
	d.jobs[first].runs = windowMoves
	d.fill(1, last, "b", "batch")
	d.guarantee("web", last.plus(cpus(2), 1))
	d.add(dayJob{role: "web", at: time.Second, size: cpus(2)})
	for range n - 1 {
		d.add(dayJob{role: "web", at: later / 2, size: cpus(2)})
	}
	job := d.add(dayJob{role: "web", at: later, size: last})
	d.length = windowMoves + 2*lookEvery

	return later + d.play(t).waitOf(job)
}

// A job beyond the launcher's window preempts once an earlier job has left it.
func TestBounds_LauncherWindow(t *testing.T) {
	around(t, launcherWindow, launcherWindow+1, func(t *testing.T, d *Day, jobs int) {
		want := later
		if jobs > launcherWindow {
			want = windowMoves
		}
		assert.InDelta(t, want, d.behindBacklog(t, jobs-1, cpus(1)), float64(soon))
	})
}

// Each of 16 combinations of resource names has a part of a full window. The job with a GPU has the last.
func TestBounds_LauncherLines(t *testing.T) {
	const lines, part = 16, 8
	around(t, lines, lines+1, func(t *testing.T, d *Day, combinations int) {
		others := (combinations - 2) * part
		for i := range others {
			d.add(dayJob{role: "web", at: later / 4, size: cpus(1), custom: fmt.Sprint("license", i/part)})
		}
		want := later
		if combinations > lines {
			want = windowMoves
		}
		assert.InDelta(t, want, d.behindBacklog(t, launcherWindow-others, size{1, 1}), float64(soon))
	})
}
