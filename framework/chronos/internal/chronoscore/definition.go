package chronoscore

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"
)

// writeChanges commits a batch of independent definitions. A job with parents or children goes
// alone.
func (c *Core) writeChanges() {
	q := &c.writes
	var writes []Write
	names := map[string]bool{}
	n := 0
	for ; n < len(q.changes) && len(writes) < c.cfg.MaxCommit; n++ {
		ch := q.changes[n]
		j := c.jobs[ch.name]
		related := ch.def != nil && len(ch.def.Parents) > 0 || j != nil && len(j.def.Parents)+len(j.children) > 0
		if len(q.writing) > 0 && (related || names[ch.name] || q.unbatched > 0) {
			break
		}
		if ch.toggle != nil && j != nil && !j.removed {
			if !ch.toggle.Disabled && j.enabled() { // a rewrite would cost a waiting run its place
				q.unbatched = max(q.unbatched-1, 0)
				c.effect(Answer{ID: ch.id, Recalled: true})
				continue
			}
			ch.def = ch.toggle.applyTo(*j.def)
		}
		if r := c.checkChange(&ch); r != nil {
			q.unbatched = max(q.unbatched-1, 0)
			c.refuse(ch.id, r)
			continue
		}
		ch.at, ch.deletedJobRanUntil = c.ms, min(ch.sent.UnixMilli()-1, max(c.deleted[ch.name], c.deletionsPrunedAt))
		names[ch.name] = true
		if ch.def != nil && j != nil && !j.removed {
			c.skipTargets(j, &ch)
		}
		if ch.def != nil && j != nil && j.queued != 0 { // its schedule's advance shares the commit
			writes = slices.DeleteFunc(c.writeJob(queuedJob{j, j.queued}, writes), func(w Write) bool { return w.State != nil && w.Job == ch.name })
		}
		writes = c.changeWrites(&ch, j, writes)
		q.writing = append(q.writing, ch)
		if j != nil {
			c.freeze(j)
		}
		if related {
			n++
			break
		}
	}
	q.changes = q.changes[n:]
	if len(q.changes) == 0 {
		q.changes = nil
	}
	if slices.ContainsFunc(q.writing, func(ch change) bool { return ch.def == nil }) {
		writes = append(writes, Write{Deleted: c.ms})
	}
	if len(q.writing) > 0 {
		q.busy, q.changesNext = true, false
		c.effect(Commit{Writes: writes, Reserve: c.reserveFor(q.writing)})
	}
}

func (ev *SetDisabled) applyTo(def Job) *Job {
	def.Disabled = ev.Disabled
	def.Spec = ev.EditSpec(def.Spec)
	return &def
}

// reserveFor returns Commit.Reserve for some changes. Deleting or disabling a job must work in a
// full store.
func (c *Core) reserveFor(changes []change) int {
	const disabling = len(`"disabled":true,`)
	jobs, grows := c.live, false
	for _, ch := range changes {
		switch j := c.jobs[ch.name]; {
		case ch.def == nil:
		case j == nil || j.removed:
			jobs, grows = jobs+1, true
		case ch.def.Disabled && !j.def.Disabled:
			grows = grows || len(ch.def.Spec) > len(j.def.Spec)+disabling
		default:
			grows = grows || len(ch.def.Spec) > len(j.def.Spec)
		}
	}
	if !grows {
		return 0
	}
	return jobs
}

// freeze keeps runs of the present definition from starting while another one is written.
func (c *Core) freeze(j *job) {
	j.frozen = true
	c.withdrawAll(j)
}

// skipTargets prepares a job for a new definition. It gives the unrecorded run a record, so that
// the new definition decides about it even after a crash. Overdue targets that the new definition
// will not look for are recorded as missed; they exist if commits were blocked or an earlier run
// was stuck.
func (c *Core) skipTargets(j *job, ch *change) {
	ch.missedFrom, ch.missedTo = 0, 0
	for _, r := range j.runs {
		if r.unrecorded {
			c.recordTarget(j, r)
		}
	}
	if !j.enabled() || j.def.Schedule == nil || !ch.def.Disabled && j.def.Schedule.Equal(ch.def.Schedule) {
		return
	}
	ch.before, ch.missedFrom = j.state, j.state.Rows
	for j.next != 0 && j.next+j.def.Epsilon.Milliseconds() <= ch.at {
		j.state.Missed++
		c.addRow(j, Row{Target: j.next, Verdict: Missed, Reason: reasonJobChanged, End: c.ms})
		c.skipTarget(j)
	}
	ch.missedTo = j.state.Rows
}

// restoreTargets undoes the misses of a change that the store refused. A job that catches up still
// owes those runs.
func (c *Core) restoreTargets(j *job, ch *change) {
	if ch.missedTo == ch.missedFrom {
		return
	}
	j.pend.rows = slices.DeleteFunc(j.pend.rows, func(r Row) bool { return r.Number >= ch.missedFrom && r.Number < ch.missedTo })
	j.state.Index, j.state.Last = ch.before.Index, ch.before.Last
	j.state.Unserved = ch.before.Unserved
	j.state.Missed -= ch.missedTo - ch.missedFrom
	ch.missedFrom, ch.missedTo = 0, 0
	c.planNextTarget(j)
}

func (c *Core) changeWrites(ch *change, j *job, writes []Write) []Write {
	if ch.def == nil {
		writes = append(writes, Write{Job: ch.name, Gone: GoneJob})
		for i := range min(j.state.Rows, uint64(c.cfg.History)) {
			writes = append(writes, Write{Job: ch.name, Gone: GoneRow, Slot: int(i)})
		}
		return writes
	}
	state, wholeSchedulePast := stateAfterChange(j, ch)
	if wholeSchedulePast && !ch.def.Disabled {
		if ch.makeUpRunAt == 0 {
			ch.makeUpRunAt = c.ms
			if j != nil {
				ch.makeUpRunAt = c.unusedDue(j, 0)
				j.state.Used = ch.makeUpRunAt // so that a manual run requested during the commit gets another ID
			}
		}
		state.Used = max(state.Used, ch.makeUpRunAt)
		writes = append(writes, Write{Job: ch.name, Run: &Run{Due: ch.makeUpRunAt, Cause: ByHand}})
	}
	writes = append(writes, Write{Job: ch.name, Spec: ch.def.Spec})
	if j == nil && state.zero() {
		return writes // a job that has never run has no record of its state
	}
	return append(writes, Write{Job: ch.name, State: &state})
}

// stateAfterChange returns a job's state under a new definition, and whether the whole new schedule
// lies in the past.
func stateAfterChange(j *job, ch *change) (st State, wholeSchedulePast bool) {
	def, at := ch.def, ch.at
	if j != nil {
		st = j.state
	}
	exists := j != nil && !j.removed
	if !exists {
		st = State{Token: st.Token, Used: st.Used, Last: max(st.Last, ch.deletedJobRanUntil)}
	}
	st.Done = slices.DeleteFunc(slices.Clone(st.Done), func(p string) bool { return !slices.Contains(def.Parents, p) })
	if len(st.Done) == 0 {
		st.Done = nil
	}
	s, now := def.Schedule, time.UnixMilli(at)
	servedUntil := st.Last
	same := exists && s.Equal(j.def.Schedule)
	switch {
	case s == nil:
		st.Index, st.Off = 0, false
	case s.Calendar != nil:
		if !same || !j.enabled() {
			st.Index, st.Last = 0, max(st.Last, at)
		}
		st.Off = false
	case same && j.enabled():
	case same: // what was due while it was disabled is not owed
		if s.Count == Forever || st.Index < s.Count {
			st.Index, st.Off = max(st.Index, s.after(now)), false
		}
	default:
		from := now.Add(-def.Epsilon)
		if since := time.UnixMilli(ch.deletedJobRanUntil); !exists && since.After(from) {
			from = since
		}
		first := s.after(from)
		wholeSchedulePast = s.Count > 0 && first >= s.Count
		st.Index, st.Off = max(first, s.after(time.UnixMilli(st.Last))), false
	}
	if !wholeSchedulePast { // which gets a run now instead
		st.Unserved = st.Unserved.Add(servedUntil, st.passed(s))
	}
	return st, wholeSchedulePast
}

// checkChange checks a change against the job limit and the dependency graph.
func (c *Core) checkChange(ch *change) *Refusal {
	j := c.jobs[ch.name]
	exists := j != nil && !j.removed
	if ch.def == nil {
		switch {
		case !exists:
			return unknown(ch.name)
		case len(j.children) > 0:
			var names []string
			for _, k := range j.children[:min(len(j.children), 5)] {
				names = append(names, k.def.Name)
			}
			return &Refusal{Conflict, "name", fmt.Sprintf("%q: %d jobs depend on it (%s): delete or change them first", ch.name, len(j.children), strings.Join(names, ", "))}
		}
		return nil
	}
	if t := ch.toggle; t != nil && t.IfSpec != nil && exists && !bytes.Equal(t.IfSpec, j.def.Spec) {
		return &Refusal{Conflict, "name", fmt.Sprintf("%q: the job was changed meanwhile; repeat the request", ch.name)}
	}
	if ch.unlessPaused && exists && j.def.Disabled && !ch.def.Disabled {
		return &Refusal{Conflict, "disabled", fmt.Sprintf("is true, because job %q was paused meanwhile; apply it again, which leaves it paused", ch.name)}
	}
	if !exists && c.live+len(c.writes.writing) >= c.cfg.MaxJobs {
		return &Refusal{TooMany, "name", fmt.Sprintf("%q: there are %d jobs already, the most that is allowed", ch.name, c.live)}
	}
	for i, p := range ch.def.Parents {
		field := fmt.Sprintf("parents[%d]", i)
		parent := c.jobs[p]
		if parent == nil || parent.removed {
			return &Refusal{Invalid, field, fmt.Sprintf("%q: must be the name of a job that exists", p)}
		}
		if p == ch.name || exists && c.dependsOn(parent, j, map[*job]bool{}) {
			return &Refusal{Conflict, field, fmt.Sprintf("%q: depends on %q itself, must not close a cycle", p, ch.name)}
		}
	}
	return nil
}

func unknown(name string) *Refusal {
	return &Refusal{Unknown, "name", fmt.Sprintf("%.80q: there is no such job", name)}
}

// beginsNow reports whether the new schedule starts at the time of its request, as one without a start does.
func (ch *change) beginsNow() bool {
	s := ch.def.Schedule
	return s != nil && s.Start.UnixMilli() == ch.sent.UnixMilli()
}

// applyChange applies a committed definition or deletion in memory.
func (c *Core) applyChange(ch *change) {
	j := c.jobs[ch.name]
	if ch.def == nil {
		c.notify(j, NoticeDeleted, "it was deleted")
		c.linkToParents(j, false)
		j.def = &Job{Name: ch.name}
		j.removed, j.frozen, j.next = true, false, 0
		if len(c.deleted) == maxDeleted {
			clear(c.deleted)
			c.deletionsPrunedAt = c.ms
		}
		c.deleted[ch.name] = c.ms
		c.live--
		c.rows -= c.keptRows(&j.state)
		if j.pend != nil {
			j.pend.rows, j.pend.trimHistory = nil, false
		}
		for _, r := range slices.Clone(j.runs) {
			switch {
			case r.Stage < Launched: // a placed run is vetoed: the store may be too full to record it
				delete(c.runs, r.task())
				c.dropRun(r)
			case r.Stage < Reporting:
				r.Killed = true
				c.markRunDirty(r)
				c.effect(Stop{r.task()})
			}
		}
	} else {
		if j == nil {
			j = &job{def: ch.def}
			c.jobs[ch.name] = j
			j.removed = true
		}
		state, _ := stateAfterChange(j, ch)
		if j.removed {
			c.live++
		}
		c.linkToParents(j, false)
		j.begunHere = ch.beginsNow() || j.begunHere && j.def.Schedule.Equal(ch.def.Schedule)
		j.def, j.state, j.removed, j.frozen = ch.def, state, false, false
		c.linkToParents(j, true)
		c.planNextTarget(j)
		c.planRevisit(j)
	}
	j.generation++
	if ch.makeUpRunAt != 0 {
		j.state.Used = max(j.state.Used, ch.makeUpRunAt)
		j.runs = append(j.runs, &run{Run: Run{Due: ch.makeUpRunAt, Cause: ByHand}, job: j, generation: j.generation, stored: true})
	}
	j.pending().waiters = append(j.pending().waiters, waiter{ch.id, j.generation})
	c.touch(j)
}

// answerWaiters answers the callers that changed a job, once no run of an earlier definition can
// start.
func (c *Core) answerWaiters(j *job) {
	p := j.pend
	if p == nil || len(p.waiters) == 0 {
		return
	}
	p.waiters = slices.DeleteFunc(p.waiters, func(w waiter) bool {
		for _, r := range j.runs {
			if r.generation < w.generation && r.Stage >= Submitted && r.Stage <= Launched {
				return false
			}
		}
		c.effect(Answer{ID: w.id})
		return true
	})
	if len(p.waiters)+len(p.rows)+len(p.deletedRuns)+len(p.sameCommit) == 0 {
		j.pend = nil
	}
}
