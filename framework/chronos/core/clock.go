package core

import (
	"fmt"
	"time"
)

// maxTargets is how many targets of one job are decided at a time.
const maxTargets = 1000

// plan finds a job's next target.
func (c *Core) plan(j *job) {
	j.next = 0
	s := j.def.Schedule
	switch {
	case s == nil:
	case s.Calendar != nil:
		if t := s.Calendar.Next(time.UnixMilli(j.state.Last)); !t.IsZero() {
			j.next = t.UnixMilli()
		}
	case s.Count == Forever || j.state.Index < s.Count:
		j.next = s.Target(j.state.Index).UnixMilli()
	}
}

// following is the target after the next one; zero: there is none.
func (j *job) following() int64 {
	s := j.def.Schedule
	if s.Calendar != nil {
		if t := s.Calendar.Next(time.UnixMilli(j.next)); !t.IsZero() {
			return t.UnixMilli()
		}
		return 0
	}
	if s.Count != Forever && j.state.Index+1 >= s.Count {
		return 0
	}
	return s.Target(j.state.Index + 1).UnixMilli()
}

// decided moves the schedule on.
func (c *Core) decided(j *job) {
	j.state.Last = j.next
	if j.def.Schedule.Calendar == nil {
		j.state.Index++
	}
	c.plan(j)
	c.dirty(j)
}

// clock makes runs of targets that are due, one at a time, and gives up those that are too late. It reports whether there is more to do.
func (c *Core) clock(j *job) bool {
	if j.frozen || c.behind(j) {
		return false
	}
	for range maxTargets {
		var r *run
		for _, x := range j.runs {
			if x.fresh {
				r = x
			}
		}
		if r == nil {
			if j.next == 0 || j.next > c.ms || !j.on() {
				return false
			}
			r = &run{Run: Run{Due: j.next}, job: j, fresh: true, change: j.change}
			j.runs = append(j.runs, r)
		}
		if at := c.expiry(j, r); at == 0 || at > c.ms {
			return false
		}
		if r.Stage != Waiting {
			c.withdraw(r)
			return false
		}
		if c.miss(j, r, c.whyLate(j, r)); c.behind(j) {
			return false
		}
	}
	return true
}

// behind reports whether as many rows of a job wait to be written as are kept: the next would push one out that nobody has seen. Where nobody looks at them
// but in the history, that does not matter, and a job that was away for long need not wait until all are written.
func (c *Core) behind(j *job) bool {
	return c.cfg.EachRow && j.pend != nil && len(j.pend.rows) >= c.cfg.History
}

// expiry is when a run is given up that has not started; zero: never.
func (c *Core) expiry(j *job, r *run) int64 {
	if r.Cause != ByClock || r.attempted() || j.removed || j.def.Schedule == nil {
		return 0
	}
	switch j.def.CatchUp {
	case CatchAll:
		return 0
	case CatchLast:
		if r.fresh {
			return j.following()
		}
		return j.next
	}
	return r.Due + max(j.def.Epsilon.Milliseconds(), 1)
}

// whyLate says why a run has not started in time.
func (c *Core) whyLate(j *job, r *run) string {
	if j.def.CatchUp == CatchLast {
		return "the next run was due before it could start"
	}
	if r.why != "" {
		return r.why
	}
	if r.Due+j.def.Epsilon.Milliseconds() <= c.began {
		return "Chronos had no leader while it could have started"
	}
	for _, x := range j.runs {
		if x != r && x.Stage > Waiting {
			return fmt.Sprintf("the run of %s was not over", time.UnixMilli(x.Due).UTC().Format(time.RFC3339))
		}
	}
	return "Chronos did not process it in time"
}

// miss writes down that a run will not start.
func (c *Core) miss(j *job, r *run, why string) {
	j.state.Missed++
	c.row(j, Row{Target: r.Due, Verdict: Missed, Reason: why, End: c.ms})
	if r.fresh {
		c.decided(j)
	}
	c.drop(r)
}

// retire disables a job whose schedule is over.
func (c *Core) retire(j *job) {
	s := j.def.Schedule
	if s == nil || !j.on() || j.frozen || j.next != 0 || len(j.runs) > 0 || s.Calendar == nil && s.Count == 0 {
		return
	}
	j.state.Off = true
	c.dirty(j)
	c.notify(j, NoticeDisabled, "it has exhausted all of its recurrences")
}
