package core

import "fmt"

// find is a job that exists.
func (c *Core) find(id uint64, name string) *job {
	j := c.jobs[name]
	if j == nil || j.removed {
		c.refuse(id, unknown(name))
		return nil
	}
	return j
}

func (c *Core) runNow(ev RunNow) {
	j := c.find(ev.ID, ev.Name)
	if j == nil {
		return
	}
	waiting := 0
	for _, r := range j.runs {
		if r.Cause == ByHand && r.Stage < Launching {
			waiting++
		}
	}
	if waiting >= c.cfg.MaxQueued {
		c.refuse(ev.ID, &Refusal{TooMany, "name", fmt.Sprintf("%q: %d manual runs are already waiting, the most that is allowed", ev.Name, waiting)})
		return
	}
	c.extra(j, ByHand, ev.Arguments)
	c.after(Answer{ID: ev.ID})
}

// kill ends what runs, and what would run again. The schedule goes on.
func (c *Core) kill(ev Kill) {
	j := c.find(ev.ID, ev.Name)
	if j == nil {
		return
	}
	for _, r := range append([]*run(nil), j.runs...) {
		switch {
		case r.Stage == Reporting:
			c.finish(r, Killed, "it was killed before it reported its result", nil)
		case r.Stage == Launching:
			r.Killed = true
			c.withdraw(r)
			c.change(r)
		case r.Stage > Launching:
			r.Killed = true
			c.change(r)
			c.after(Stop{r.task()})
		case r.attempted():
			c.withdraw(r)
			delete(c.runs, r.task()) // if it has found a place, that is vetoed
			c.drop(r)
		}
	}
	c.after(Answer{ID: ev.ID})
}

func (c *Core) succeed(ev Succeed) {
	if j := c.find(ev.ID, ev.Name); j != nil {
		c.succeeded(j)
		c.after(Answer{ID: ev.ID})
	}
}

// task finds a run that was submitted and has not ended.
func (c *Core) task(id uint64, name string) *run {
	r := c.runs[name]
	if r == nil {
		c.refuse(id, &Refusal{Unknown, "task", fmt.Sprintf("%.120q: there is no such task, or it has ended", name)})
	}
	return r
}

func (c *Core) progress(ev Progress) {
	r := c.task(ev.ID, ev.Task)
	switch {
	case r == nil:
	case r.Stage < Launched:
		c.refuse(ev.ID, notStarted(ev.Task))
	default:
		r.Elements += ev.Elements
		c.change(r)
		c.after(Answer{ID: ev.ID})
	}
}

// report takes the end of a run of an asynchronous job. One that comes before the end of its command waits for that.
func (c *Core) report(ev Report) {
	r := c.task(ev.ID, ev.Task)
	switch {
	case r == nil:
		return
	case !r.Async:
		c.refuse(ev.ID, &Refusal{Conflict, "task", fmt.Sprintf("%.120q: its job is not async, so it ends with its command", ev.Task)})
		return
	case r.Stage < Launched:
		c.refuse(ev.ID, notStarted(ev.Task))
		return
	case r.Stage == Reporting:
		c.reported(r, ev.Code)
	default:
		r.Reported = &ev.Code
		c.change(r)
	}
	c.after(Answer{ID: ev.ID})
}

func notStarted(task string) *Refusal {
	return &Refusal{Conflict, "task", fmt.Sprintf("%.120q: it has not started", task)}
}

// reported ends a run as it has reported itself.
func (c *Core) reported(r *run, code int) {
	if code == 0 {
		c.finish(r, Success, "", &code)
	} else {
		c.finish(r, Failure, fmt.Sprintf("it has reported status %d", code), &code)
	}
}
