package sched

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// EASY returns each job's start under first-come-first-served EASY backfilling (Lifka 1995) on one
// pool of cpus, with no overhead. Like the master, it knows only each job's limit: its user's,
// or else the run time plus margin. The jobs are in order of submission, and none is larger than the pool.
func EASY(jobs []Job, cpus int, margin time.Duration) []time.Duration {
	var (
		starts         = make([]time.Duration, len(jobs))
		queue, running []int
		now            time.Duration
		free           = cpus
	)
	end := func(i int) time.Duration { return starts[i] + jobs[i].Run }
	bound := func(i int) time.Duration { return starts[i] + jobs[i].limit(margin) }
	start := func(i int) {
		starts[i], free = now, free-jobs[i].CPUs
		running = append(running, i)
	}
	for next := 0; next < len(jobs) || len(queue) > 0; {
		now = math.MaxInt64
		if next < len(jobs) {
			now = jobs[next].Submit
		}
		for _, i := range running {
			now = min(now, end(i))
		}
		running = slices.DeleteFunc(running, func(i int) bool {
			if end(i) <= now {
				free += jobs[i].CPUs
			}
			return end(i) <= now
		})
		for ; next < len(jobs) && jobs[next].Submit <= now; next++ {
			queue = append(queue, next)
		}
		for ; len(queue) > 0 && jobs[queue[0]].CPUs <= free; queue = queue[1:] {
			start(queue[0])
		}
		if len(queue) == 0 {
			continue
		}

		// Reserve the earliest start for the head of the queue, and backfill around it.
		slices.SortFunc(running, func(a, b int) int { return cmp.Compare(bound(a), bound(b)) })
		var reserved time.Duration
		surplus := free - jobs[queue[0]].CPUs
		for _, i := range running {
			if surplus >= 0 && bound(i) > reserved {
				break
			}
			surplus, reserved = surplus+jobs[i].CPUs, bound(i)
		}
		queue = slices.DeleteFunc(queue, func(i int) bool {
			j := &jobs[i]
			inTime := now+j.limit(margin) <= reserved
			if j.CPUs > free || !inTime && j.CPUs > surplus {
				return false
			}
			if !inTime {
				surplus -= j.CPUs
			}
			start(i)
			return true
		})
	}
	return starts
}
