package chronoscore

import (
	"cmp"
	"slices"
	"time"
)

// A change is a requested definition that is not committed yet.
type change struct {
	id                 uint64
	name               string
	def                *Job         // nil: the job is removed
	toggle             *SetDisabled // if set, def is derived from the stored job when the change is written
	unlessPaused       bool         // see Put
	sent               time.Time
	at                 int64 // when it was written
	deletedJobRanUntil int64 // a deleted job of this name may have run the targets up to this time
	makeUpRunAt        int64 // the time of a run that makes up for a schedule that is wholly in the past; zero: none

	before               State  // the job's state before skipTargets
	missedFrom, missedTo uint64 // the MISSED rows of skipTargets are numbered [missedFrom, missedTo)
}

// A queuedJob is a job's position in the write queue.
type queuedJob struct {
	job *job
	seq uint64
}

// A jobWrite is one job's part of the commit in flight, kept for a retry.
type jobWrite struct {
	queuedJob
	rows        []Row
	trimHistory bool // this field and the next three are taken from pending
	trimFrom    uint64
	deletedRuns []int64
	sameCommit  []*job
	runs        []*run
}

// A held effect waits until the write queue is committed up to need.
type held struct {
	need   uint64
	effect Effect
}

// A writeQueue orders the pending writes. Jobs are written in the order of their changes, each with
// all of its changes, so that a run and its schedule's advance are atomic.
type writeQueue struct {
	queue          []queuedJob
	added, written uint64 // the last sequence number queued, and committed in order
	held           []held
	changes        []change
	unbatched      int // changes to commit one at a time, because their batch was refused

	busy        bool // a commit is in flight
	entries     []jobWrite
	writing     []change
	changesNext bool  // definitions go next
	retryAt     int64 // when the next commit may be tried; zero: at once
	commitLimit int   // a lower Config.MaxCommit after a refusal; zero for none
}

// markDirty queues a job for writing and reconciliation.
func (c *Core) markDirty(j *job) {
	if j.queued == 0 {
		c.writes.added++
		j.queued = c.writes.added
		c.writes.queue = append(c.writes.queue, queuedJob{j, c.writes.added})
	}
	c.touch(j)
}

// markRunDirty queues a run for writing, unless it is unrecorded.
func (c *Core) markRunDirty(r *run) {
	if !r.unrecorded {
		r.dirty = true
		c.markDirty(r.job)
	}
}

// afterCommit emits an effect once all changes so far are committed.
func (c *Core) afterCommit(e Effect) {
	q := &c.writes
	if q.written == q.added {
		if a, is := e.(Answer); is {
			a.Recalled = true // answered from memory, without a commit
			e = a
		}
		c.effect(e)
		return
	}
	q.held = append(q.held, held{q.added, e})
}

// startCommit begins the next commit unless one is in flight. Jobs' states and definitions take
// turns.
func (c *Core) startCommit() {
	q := &c.writes
	if q.busy || q.retryAt > c.ms {
		return
	}
	q.retryAt = 0
	if q.changesNext || len(q.queue) == 0 {
		c.writeChanges()
	}
	if !q.busy && len(q.queue) > 0 {
		c.writeJobs()
	}
	if !q.busy && len(q.changes) > 0 {
		c.writeChanges()
	}
}

func (c *Core) writeJobs() {
	q := &c.writes
	var writes []Write
	n := 0
	for ; n < len(q.queue) && (len(writes) < c.commitLimit() || !q.queue[n].waits()); n++ {
		writes = c.writeJob(q.queue[n], writes)
	}
	q.queue = q.queue[n:]
	if len(q.queue) == 0 {
		q.queue = nil
	}
	if len(writes) == 0 { // the jobs were deleted meanwhile, and no store takes an empty commit
		c.committed(Committed{Tight: c.maxRows < c.cfg.MaxRows}) // a full store stays full
		return
	}
	q.busy, q.changesNext = true, true
	c.effect(Commit{Writes: writes})
}

// commitLimit returns the approximate limit on a commit's records.
func (c *Core) commitLimit() int {
	if c.writes.commitLimit > 0 {
		return c.writes.commitLimit
	}
	return c.cfg.MaxCommit
}

// waits reports whether the job is still to be written. A job may be written early, with another.
func (i queuedJob) waits() bool { return i.job.queued == i.seq }

// writeJob appends a job's changes, and those of the jobs that must share its commit, as far as
// they fit.
func (c *Core) writeJob(i queuedJob, writes []Write) []Write {
	if !i.waits() {
		return writes
	}
	j := i.job
	e := jobWrite{queuedJob: i}
	name := j.def.Name
	j.queued = 0
	if p := j.pend; p != nil {
		e.rows, e.trimHistory, e.trimFrom, e.deletedRuns, e.sameCommit = p.rows, p.trimHistory, p.trimFrom, p.deletedRuns, p.sameCommit
		p.rows, p.trimHistory, p.trimFrom, p.deletedRuns, p.sameCommit = nil, false, 0, nil, nil
		if len(p.waiters) == 0 {
			j.pend = nil
		}
	}
	if !j.removed {
		state := j.state
		writes = append(writes, Write{Job: name, State: &state})
		writes = c.writeRows(&e, writes)
	}
	for _, due := range e.deletedRuns {
		writes = append(writes, Write{Job: name, Gone: GoneRun, Due: due})
	}
	for _, r := range j.runs {
		if r.dirty {
			r.dirty, r.stored = false, true
			e.runs = append(e.runs, r)
			record := r.Run
			writes = append(writes, Write{Job: name, Run: &record})
		}
	}
	c.writes.entries = append(c.writes.entries, e)
	for _, k := range e.sameCommit {
		if k.queued != 0 && len(writes) < 2*c.cfg.MaxCommit {
			writes = c.writeJob(queuedJob{k, k.queued}, writes)
		}
	}
	return writes
}

// committed handles a commit's result. Success applies definitions and releases held effects;
// failure queues the writes again.
func (c *Core) committed(ev Committed) {
	q := &c.writes
	entries, changes := q.entries, q.writing
	q.busy, q.entries, q.writing = false, nil, nil
	if !ev.Tight {
		c.maxRows = c.cfg.MaxRows
	} else if c.maxRows == c.cfg.MaxRows { // the store is full: keep fewer history rows, so that runs still fit
		c.maxRows = min(c.maxRows-1, c.rows*3/4)
	}
	switch ev.Result {
	case Deposed:
		q.changes = append(changes, q.changes...)
		c.depose(ev.Why)
	case Done:
		q.commitLimit *= 2
		if q.commitLimit >= c.cfg.MaxCommit {
			q.commitLimit = 0
		}
		for i := range changes {
			q.unbatched = max(q.unbatched-1, 0)
			c.applyChange(&changes[i])
		}
		for _, e := range entries {
			c.touch(e.job)
		}
		q.written = q.added
		if len(q.queue) > 0 {
			q.written = q.queue[0].seq - 1
		}
		n := 0
		for n < len(q.held) && q.held[n].need <= q.written {
			c.effect(q.held[n].effect)
			n++
		}
		q.held = q.held[n:]
		if len(q.held) == 0 {
			q.held = nil
		}
	default:
		c.requeueEntries(entries)
		if ev.Result == Refused && len(entries) > 0 {
			q.commitLimit = max(c.commitLimit()/2, 1)
		}
		for i := range changes {
			if j := c.jobs[changes[i].name]; j != nil {
				j.frozen = false
				if ev.Result == Refused {
					c.restoreTargets(j, &changes[i])
				}
				c.touch(j)
			}
		}
		if ev.Result == Refused && len(changes) == 1 {
			q.unbatched = max(q.unbatched-1, 0)
			refusal := &Refusal{Code: Unavailable, Message: "the store refused the change: " + ev.Why}
			if ev.Full {
				refusal.Code = StoreFull
			}
			c.refuse(changes[0].id, refusal)
			return
		}
		q.changes = append(changes, q.changes...)
		if ev.Result == Refused {
			q.unbatched = max(q.unbatched, len(changes))
		}
		if len(entries) > 0 || ev.Result == Again {
			q.retryAt = c.ms + retryDelay
		}
	}
}

// requeueEntries puts a failed commit's jobs back in the queue. The retry writes their state as of
// then.
func (c *Core) requeueEntries(entries []jobWrite) {
	q := &c.writes
	front := make([]queuedJob, 0, len(entries)+len(q.queue))
	back := map[*job]bool{}
	for _, e := range entries {
		if len(e.rows)+len(e.deletedRuns)+len(e.sameCommit) > 0 {
			p := e.job.pending()
			p.rows, p.deletedRuns, p.sameCommit = append(e.rows, p.rows...), append(e.deletedRuns, p.deletedRuns...), append(e.sameCommit, p.sameCommit...)
			p.rows = p.rows[max(len(p.rows)-c.cfg.History, 0):]
			if e.trimHistory {
				p.trim(e.trimFrom)
			}
		}
		for _, r := range e.runs {
			r.dirty = true
		}
		e.job.queued, back[e.job] = e.seq, true
		front = append(front, e.queuedJob)
	}
	q.queue = append(front, slices.DeleteFunc(q.queue, func(i queuedJob) bool { return back[i.job] })...)
	slices.SortFunc(q.queue, func(a, b queuedJob) int { return cmp.Compare(a.seq, b.seq) }) // some were written before their turn
}

// depose stops the core after another instance took over. Pending requests get an unknown outcome.
func (c *Core) depose(why string) {
	c.deposed = true
	q := &c.writes
	outcomeUnknown := &Refusal{Code: Doubtful, Message: "this instance is no longer the leader, and the outcome is unknown: " + why}
	for _, ch := range q.changes {
		c.refuse(ch.id, outcomeUnknown)
	}
	for _, h := range q.held {
		if a, is := h.effect.(Answer); is {
			c.refuse(a.ID, outcomeUnknown)
		}
	}
	var waiting []uint64
	for _, j := range c.jobs {
		if j.pend != nil {
			for _, w := range j.pend.waiters {
				waiting = append(waiting, w.id)
			}
		}
	}
	slices.Sort(waiting)
	for _, id := range waiting {
		c.refuse(id, outcomeUnknown)
	}
	c.writes = writeQueue{}
}
