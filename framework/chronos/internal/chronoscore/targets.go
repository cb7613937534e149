package chronoscore

import (
	"fmt"
	"time"
)

// maxTargets bounds how many targets of one job a Step handles.
const maxTargets = 1000

// planNextTarget computes j.next from the schedule and the job's state.
func (c *Core) planNextTarget(j *job) {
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

// targetAfterNext returns the target that follows j.next, or zero.
func (j *job) targetAfterNext() int64 {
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

// advanceSchedule marks the next target as handled.
func (c *Core) advanceSchedule(j *job) {
	j.state.Last = j.next
	if j.def.Schedule.Calendar == nil {
		j.state.Index++
	}
	c.planNextTarget(j)
	c.markDirty(j)
}

// processTargets creates a run for the next target once it is due, and records overdue targets as
// missed. The run is unrecorded: until it is placed or its epsilon has passed, it has no record and
// the schedule does not advance. It reports whether more targets are left for the next Step.
func (c *Core) processTargets(j *job) bool {
	if j.frozen || c.historyBacklogged(j) {
		return false
	}
	for range maxTargets {
		var r *run
		for _, x := range j.runs {
			if x.unrecorded {
				r = x
			}
		}
		if r == nil {
			if j.next == 0 || j.next > c.ms || !j.enabled() {
				return false
			}
			r = &run{Run: Run{Due: j.next}, job: j, unrecorded: true, generation: j.generation}
			c.markIfLatestOfOutage(j, r)
			j.runs = append(j.runs, r)
		}
		if at := c.expiry(j, r); at == 0 || at > c.ms {
			return false
		}
		if r.waitsForRoom() { // it keeps its place in the queue, and the schedule goes on
			c.recordTarget(j, r)
			continue
		}
		if r.Stage != Waiting {
			c.withdraw(r)
			return false
		}
		c.expire(j, r)
		if c.historyBacklogged(j) {
			return false
		}
	}
	return true
}

// recordTarget gives the unrecorded run a record, and advances the schedule.
func (c *Core) recordTarget(j *job, r *run) {
	r.unrecorded = false
	j.state.Used = max(j.state.Used, r.Due)
	j.markServed(r.Due)
	c.advanceSchedule(j)
	c.markRunDirty(r)
}

// historyBacklogged reports whether another row would push out one that is not stored yet. That
// matters only with Config.EachRow; otherwise a job that missed many targets need not wait for
// commits.
func (c *Core) historyBacklogged(j *job) bool {
	return c.cfg.EachRow && j.pend != nil && len(j.pend.rows) >= c.cfg.History
}

// expiry returns the time at which an unstarted run is missed, or zero for never.
func (c *Core) expiry(j *job, r *run) int64 {
	if !r.owed() || j.removed || j.def.Schedule == nil {
		return 0
	}
	switch j.def.CatchUp {
	case CatchAll:
		return 0
	case CatchLast:
		if r.unrecorded {
			return j.targetAfterNext()
		}
		if r.Due < j.state.Last && c.ms < j.state.Last { // it was revisited
			return j.def.Schedule.nextAfter(r.Due)
		}
		return j.next
	}
	if j.def.Patient {
		return c.patientExpiry(j, r)
	}
	return r.Due + max(j.def.Epsilon.Milliseconds(), 1)
}

// whyLate says why a run has not started in time.
func (c *Core) whyLate(j *job, r *run) string {
	if j.def.CatchUp == CatchLast {
		return "the next run was due before it could start"
	}
	skippedByRestore := j.def.Patient && c.precedesRestore(r)
	if r.why != "" && !skippedByRestore {
		return r.why
	}
	if c.precedesRestore(r) {
		return "the cluster was restored; it may have run since the backup, and is killed if it is still running"
	}
	if r.Due+j.def.Epsilon.Milliseconds() <= c.began {
		return "Chronos had no leader while it could have started"
	}
	for _, x := range j.runs {
		if x != r && x.waitsForRoom() {
			return fmt.Sprintf("the run of %s was still waiting for room", Time(x.Due).Format(time.RFC3339))
		}
		if x != r && x.Stage > Waiting {
			return fmt.Sprintf("the run of %s was not over", time.UnixMilli(x.Due).UTC().Format(time.RFC3339))
		}
	}
	return "Chronos did not process it in time"
}

// recordMiss adds a MISSED row and drops the run.
func (c *Core) recordMiss(j *job, r *run, why string) {
	j.state.Missed++
	c.addRow(j, Row{Target: r.Due, Verdict: Missed, Reason: why, End: c.ms})
	if r.unrecorded {
		c.skipTarget(j)
	}
	c.dropRun(r)
}

// disableIfExhausted disables a job whose schedule has ended.
func (c *Core) disableIfExhausted(j *job) {
	s := j.def.Schedule
	hasWork := j.next != 0 || j.revisit != 0 || len(j.runs) > 0
	if s == nil || !j.enabled() || j.frozen || hasWork || s.Calendar == nil && s.Count == 0 {
		return
	}
	j.state.Off = true
	c.markDirty(j)
	c.notify(j, NoticeDisabled, "it has exhausted all of its recurrences")
}
