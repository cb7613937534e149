package owed

import (
	"fmt"
	"time"
)

// mostPreemptionTime is how long preemption may go on after the last change to a world.
const mostPreemptionTime = 2 * time.Hour

// checkEnd fails if preemptions go round in circles: nothing has come or gone, and for the third time
// the same work kills others and leaves the same tasks.
func (r *run) checkEnd(p *preemption) {
	left := make([]int, len(r.w.work))
	for _, t := range r.tasks {
		if !t.killed {
			left[t.work]++
		}
	}
	situation := fmt.Sprint(p.work, left)
	r.situations[situation]++

	switch {
	case r.situations[situation] >= 3:
		r.fail("ends", "for the third time w%d preempts and leaves so many tasks of each work: %v", p.work, left)
	case r.now > r.lastChange+mostPreemptionTime:
		r.fail("ends", "w%d still preempts %v after the last change", p.work, mostPreemptionTime)
	}
}
