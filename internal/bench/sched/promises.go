package sched

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
)

// promises records the planned starts that launchers show for their waiting jobs.
type promises struct {
	waiting []waitingJob
	starts  map[int]time.Duration // the earliest that was seen, by job
}

type waitingJob struct {
	index    int
	task     offer.TaskID
	launcher *launcher.Launcher
}

func (p *promises) read(c *cluster) {
	p.waiting = slices.DeleteFunc(p.waiting, func(j waitingJob) bool {
		w, waits := j.launcher.Explain(j.task)
		if w.Demand != nil && !w.Demand.Start.IsZero() {
			start := w.Demand.Start.Sub(c.began)
			if old, seen := p.starts[j.index]; !seen || start < old {
				p.starts[j.index] = start
			}
		}
		return !waits
	})
}

// missed counts the jobs that began more than Margin after their promise.
func (p *promises) missed(starts []time.Duration) (n int) {
	for job, promise := range p.starts {
		if starts[job] == Never || starts[job] > promise+Margin {
			n++
		}
	}
	return n
}
