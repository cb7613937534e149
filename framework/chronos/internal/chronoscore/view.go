package chronoscore

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// A View is a job as it is now. What it points to does not change.
type View struct {
	Job    *Job
	State  State
	Next   int64 // target; zero: none
	Left   int64 // targets, with the next one; Forever
	Queued int   // runs that wait for their turn or for a place
	Manual int   // those of Queued that a request has started; they also start while the job is disabled
	Active []Run // runs that were launched and have not ended
	// NextRetry is when the first of the failed runs that wait for their time is tried again; zero: none.
	NextRetry int64
}

// Off reports whether the job does not run by itself: by its definition, because its schedule is
// over, or because it has failed too often.
func (v *View) Off() bool { return v.Job.Disabled || v.State.Off }

func (c *Core) view(j *job) View {
	v := View{Job: j.def, State: j.state, Next: cmp.Or(j.revisit, j.next), Left: Forever}
	if s := j.def.Schedule; s != nil && s.Calendar == nil && s.Count != Forever {
		v.Left = max(s.Count-j.state.Index, 0)
		if j.revisit != 0 {
			v.Left = s.Count - s.after(time.UnixMilli(j.revisit-1))
		}
	}
	for _, r := range j.runs {
		switch {
		case r.Stage >= Launching:
			v.Active = append(v.Active, r.Run)
		case r.Cause != ByClock || r.Due <= c.ms:
			v.Queued++
			if r.Cause == ByHand && r.Failures == 0 {
				v.Manual++
			}
			if r.Failures > 0 && r.NotBefore > c.ms {
				v.NextRetry = min(cmp.Or(v.NextRetry, r.NotBefore), r.NotBefore)
			}
		}
	}
	return v
}

// Job returns the view of one job.
func (c *Core) Job(name string) (View, bool) {
	j := c.jobs[name]
	if j == nil || j.removed {
		return View{}, false
	}
	return c.view(j), true
}

// Unfinished returns a job's runs that wait, run, or will be retried.
func (c *Core) Unfinished(name string) (runs []Run) {
	if j := c.jobs[name]; j != nil {
		for _, r := range j.runs {
			runs = append(runs, r.Run)
		}
	}
	return runs
}

// Jobs returns all jobs, unordered. Call Sort outside the event loop.
func (c *Core) Jobs() []View {
	list := make([]View, 0, c.live)
	for _, j := range c.jobs {
		if !j.removed {
			list = append(list, c.view(j))
		}
	}
	return list
}

// Sort orders views by name.
func Sort(views []View) {
	slices.SortFunc(views, func(a, b View) int { return strings.Compare(a.Job.Name, b.Job.Name) })
}

// Loaded reports whether the core has its state and leads.
func (c *Core) Loaded() bool { return c.loaded && !c.deposed }

// Time turns milliseconds since 1970 into a time in UTC; zero stays zero.
func Time(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}
