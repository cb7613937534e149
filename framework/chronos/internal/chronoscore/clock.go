package chronoscore

import (
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/runclock"
)

const clockTolerance = int64(runclock.Tolerance / time.Millisecond)

// nextAfter is next in milliseconds.
func (s *Schedule) nextAfter(after int64) int64 {
	if t := s.next(time.UnixMilli(after)); !t.IsZero() {
		return t.UnixMilli()
	}
	return 0
}

// clockSetBack moves the pending delays along with the clock, and reviews all schedules.
func (c *Core) clockSetBack(by int64) {
	c.writes.retryAt = 0
	c.restoredAt = min(c.restoredAt, c.ms)
	for _, name := range slices.Sorted(maps.Keys(c.jobs)) {
		j := c.jobs[name]
		for _, r := range j.runs {
			r.NotBefore = max(r.NotBefore-by, 0)
			r.reportBy = 0
		}
		c.planRevisit(j)
		c.touch(j)
	}
}

// planRevisit finds the next unserved target of a schedule that has got ahead of the clock.
func (c *Core) planRevisit(j *job) {
	ahead := max(j.state.Last, j.state.Unserved.End())-c.ms > clockTolerance
	if !ahead && j.revisit == 0 {
		return
	}
	j.revisitAfter(c.ms)
	failedTooOften := c.cfg.DisableAfter > 0 && int(j.state.ErrorsSince) >= c.cfg.DisableAfter
	exhausted := j.state.Off && j.next == 0 && !failedTooOften
	if exhausted && j.revisit != 0 {
		j.state.Off = false
		c.markDirty(j)
	}
}

func (j *job) revisitAfter(at int64) {
	j.revisit = 0
	if s := j.def.Schedule; s != nil {
		if due := j.state.Unserved.First(at, s.nextAfter); j.next == 0 || due < j.next {
			j.revisit = due
		}
	}
}

// revisitTarget creates the run of an unserved target when the clock reaches it. Late ones are never
// made up for: the clock may have been years behind, and be right again.
func (c *Core) revisitTarget(j *job) {
	if j.revisit == 0 || j.revisit > c.ms || j.frozen || !j.enabled() {
		return
	}
	due := j.revisit
	inTime := c.ms-due <= max(j.def.Epsilon.Milliseconds(), clockTolerance)
	idInUse := slices.ContainsFunc(j.runs, func(r *run) bool { return r.Due == due })
	if inTime && !idInUse {
		r := &run{Run: Run{Due: due}, job: j, generation: j.generation}
		j.runs = append(j.runs, r)
		j.state.Used = max(j.state.Used, due)
		j.markServed(due)
		c.markRunDirty(r)
	}
	j.revisitAfter(c.ms)
}

func (j *job) markServed(due int64) {
	j.state.Unserved = j.state.Unserved.Serve(due, j.def.Schedule.nextAfter)
}

// skipTarget advances the schedule past a target that gets no run.
func (c *Core) skipTarget(j *job) {
	j.state.Unserved = j.state.Unserved.Add(j.state.Last, j.next)
	c.advanceSchedule(j)
}

// passed returns the time up to which a schedule in this state looks for no targets.
func (s *State) passed(schedule *Schedule) int64 {
	if schedule == nil || schedule.Calendar != nil || s.Index == 0 {
		return s.Last
	}
	return max(s.Last, schedule.Target(s.Index-1).UnixMilli())
}
