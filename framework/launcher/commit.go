package launcher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/headroom"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// What the zero values of Config.KeepFor, KeepCount and KeepBytes mean.
const (
	DefaultKeepFor   = 24 * time.Hour
	DefaultKeepCount = 100_000
	DefaultKeepBytes = 64 << 20
)

const (
	// A commit ends at the first request boundary beyond these, which leaves room for a whole request.
	commitRecords = 1500
	commitBytes   = 256 << 10
	// lazyCommit is how long a submission that is only waited for may stay unwritten. As a rule it
	// is placed sooner, and is then stored together with its launch.
	lazyCommit  = 100 * time.Millisecond
	retryCommit = 250 * time.Millisecond
	sweepEvery  = 10 * time.Second
	// maxReserved bounds the tasks for whose results room is reserved in the store: 1 MiB.
	maxReserved = 512
)

var errFull = fmt.Errorf("launcher: nothing was submitted: %w; wait for tasks to end, Forget ended ones, lower Config.KeepCount or KeepBytes, "+
	"or raise the store's limit", store.ErrFull)

// A journal does the group commit. Changed records line up in order, and one commit at a time takes
// all that are due, each in its latest version.
type journal struct {
	reserve  *headroom.Reserve
	reserved int // tasks; it only grows, so that the padding is not rewritten all the time

	entries           []entry
	appended, written uint64 // entries so far
	urgent            uint64 // up to this entry, nothing waits for lazyCommit
	barriers          []barrier
	commits           uint64
	busy              bool // a commit is in flight, or waits to be repeated
	lazy              bool // the timer for lazyCommit is set
	full              bool // the store refuses even the records of accepted tasks

	finished          []*job // in the order of their ends; some may be deleting
	kept, keptBytes   int
	deletions         []deletion
	expired, expiring int64 // the latest end of an expired record: stored, and to be stored
}

type entry struct {
	job    *job
	joined bool // the next entry belongs to the same request, and so into the same commit
}

// A barrier waits until the journal is written up to a position.
type barrier struct {
	position uint64
	call     *call       // is answered then, or
	done     func(error) // the launcher is
}

type deletion struct {
	job  *job
	call *call // nil for an expiry
}

func (q *queue) writeNew(j *job, joined bool) {
	q.entries = append(q.entries, entry{j, joined})
	q.appended++
	j.queued = q.appended
}

func (q *queue) write(j *job) {
	if j.queued == 0 {
		q.writeNew(j, false)
	}
	q.urgent = max(q.urgent, j.queued)
}

// whenStored answers a call when everything that is known now is stored.
func (q *queue) whenStored(c *call) {
	if q.written == q.appended {
		q.answer(c, Result{}, nil)
		return
	}
	q.barriers, q.urgent = append(q.barriers, barrier{position: q.appended, call: c}), q.appended
}

// flush starts a commit if one is needed and none is in flight.
func (q *queue) flush() {
	if q.busy || q.closed {
		return
	}
	if q.urgent > q.written || q.hold.wanted != q.hold.stored && !q.full ||
		len(q.deletions) >= commitRecords || slices.ContainsFunc(q.deletions, func(d deletion) bool { return d.call != nil }) {
		q.commit()
	} else if len(q.entries)+len(q.deletions) > 0 && !q.lazy {
		q.lazy = true
		position := q.appended
		q.after(lazyCommit, func() {
			q.lazy, q.urgent = false, max(q.urgent, position)
			if len(q.deletions) > 0 && !q.busy && !q.closed {
				q.commit()
			}
			q.flush()
		})
	}
}

// A batch is the content of one commit.
type batch struct {
	entries    int // from the start of the journal
	deletions  int
	expired    int64
	leadership leadership
	jobs       []*job
	final      []int // by job: the size of a final record, or 0
	fresh      bool  // it has new submissions
}

func (q *queue) commit() {
	q.busy = true
	q.commits++
	b := batch{deletions: min(len(q.deletions), commitRecords), expired: q.expiring, leadership: q.hold.stored}
	var changes []store.Change
	for _, d := range q.deletions[:b.deletions] {
		if d.job.commit != q.commits && q.jobs[d.job.id] == d.job {
			d.job.commit = q.commits
			changes = append(changes, store.Change{Key: jobPrefix + d.job.id, Delete: true})
		}
	}
	if b.expired > q.expired {
		changes = append(changes, store.Change{Key: expiredKey, Value: strconv.AppendInt(nil, b.expired, 10)})
	}
	if q.hold.wanted != q.hold.stored && !q.full {
		b.leadership = q.hold.wanted
		changes = append(changes, store.Change{Key: leadershipKey, Value: encode(nil, &b.leadership)})
	}
	bytes, joined := 0, false
	for _, e := range q.entries {
		enough := len(b.jobs) >= commitRecords || bytes >= commitBytes || q.written+uint64(b.entries) >= q.urgent
		if q.full && b.deletions > 0 || enough && !joined {
			break // in a full store, deletions go first and alone
		}
		b.entries, joined = b.entries+1, e.joined
		j := e.job
		if j.commit == q.commits || j.refused != nil || j.settled {
			continue
		}
		j.commit, j.queued = q.commits, 0
		c := store.Change{Key: jobPrefix + j.id, Value: encode(make([]byte, 0, len(j.Spec)+256), &j.record)}
		final := 0
		if j.Ended != 0 {
			final = len(c.Key) + len(c.Value)
		}
		changes, bytes = append(changes, c), bytes+len(c.Value)
		b.jobs, b.final, b.fresh = append(b.jobs, j), append(b.final, final), b.fresh || !j.stored
	}
	done := func(err error) {
		q.mu.Lock()
		defer q.unlock()
		q.committed(&b, err)
	}
	switch {
	case len(changes) == 0:
		q.committed(&b, nil)
	case b.fresh:
		q.reserved = min(max(q.reserved, q.open), maxReserved)
		q.reserve.Define(changes, q.reserved, done)
	default:
		q.reserve.Commit(changes, done)
	}
}

func (q *queue) committed(b *batch, err error) {
	switch {
	case q.closed:
		return
	case err == nil:
		q.advance(b)
	case errors.Is(err, store.ErrFull) && q.refuseUnstored():
	case errors.Is(err, store.ErrFull), errors.Is(err, store.ErrBusy):
		if errors.Is(err, store.ErrFull) && !q.full {
			q.full = true
			q.l.log.Error("the store is full: results stay on their slaves until records expire or are forgotten, or the store's limit is raised")
		}
		q.after(retryCommit, func() {
			q.busy = false
			q.commit()
		})
		return
	default:
		q.fail("store tasks", err)
		return
	}
	q.busy = false
	q.flush()
}

// advance follows a successful commit.
func (q *queue) advance(b *batch) {
	clear(q.entries[:b.entries])
	q.entries, q.written = q.entries[b.entries:], q.written+uint64(b.entries)
	q.expired, q.full = max(q.expired, b.expired), q.full && b.entries == 0 && len(q.entries) > 0
	q.leadershipStored(b.leadership)
	deleted := q.deletions[:b.deletions]
	q.deletions = q.deletions[b.deletions:]
	for _, d := range deleted {
		if q.jobs[d.job.id] == d.job {
			delete(q.jobs, d.job.id)
		}
		if d.call != nil {
			q.answer(d.call, Result{}, nil)
		}
	}
	clear(deleted)
	for i, j := range b.jobs {
		if j.stored, j.bytes = true, b.final[i]; j.bytes > 0 {
			q.settle(j)
		}
	}
	n := 0
	for ; n < len(q.barriers) && q.barriers[n].position <= q.written; n++ {
		if w := q.barriers[n]; w.call != nil {
			q.answer(w.call, Result{}, nil)
		} else {
			w.done(nil)
		}
	}
	q.barriers = slices.Delete(q.barriers, 0, n)
	q.expire()
}

// refuseUnstored takes back every submission that is not stored yet, since later ones may depend on
// earlier ones. It reports whether there was any.
func (q *queue) refuseUnstored() bool {
	var refused []*job
	for _, e := range q.entries {
		if j := e.job; !j.stored && j.refused == nil {
			j.refused, refused = errFull, append(refused, j)
		}
	}
	isRefused := func(id string) bool { j := q.jobs[id]; return j != nil && j.refused != nil }
	for _, w := range q.barriers {
		if c := w.call; c != nil && (isRefused(c.Cancel) || slices.ContainsFunc(c.items, func(it item) bool { return isRefused(it.id()) })) {
			q.answer(c, Result{}, errFull)
		}
	}
	for _, j := range refused {
		q.answerWaiters(j, Result{}, errFull)
		if !j.released || j.Ended != 0 {
			q.remove(j)
			continue
		}
		for _, at := range j.At {
			q.launcher.revoke(at.Task)
		}
		_ = q.launcher.Kill(j.id, nil) // it is removed with its Ended
	}
	q.urgent = q.appended
	return len(refused) > 0
}

func (q *queue) remove(j *job) {
	q.leave(j)
	delete(q.jobs, j.id)
}

// fail ends the session after an error of the store that leaves its content uncertain.
func (q *queue) fail(doing string, err error) {
	q.closed, q.ready = true, false
	q.session.After(0, func(context.Context, *framework.Session) error { return sessionError(doing, err) })
}

func sessionError(doing string, err error) error {
	if errors.Is(err, store.ErrFenced) {
		return fmt.Errorf("launcher: %s: %w", doing, offer.Refuse(offer.ReasonFrameworkConflict, err.Error()))
	}
	return fmt.Errorf("launcher: %s: %w", doing, err)
}

// retain counts a job whose result is stored.
func (q *queue) retain(j *job) {
	q.finished, q.kept, q.keptBytes = append(q.finished, j), q.kept+1, q.keptBytes+j.bytes
}

// pinned reports whether a job is the reason for the end of another that is not stored yet.
func (j *job) pinned() bool {
	j.dependents = slices.DeleteFunc(j.dependents, func(d *job) bool { return d.settled || d.refused != nil })
	return len(j.dependents) > 0
}

func (q *queue) forget(j *job, c *call) {
	if j.pinned() {
		q.after(retryCommit, func() { q.forget(j, c); q.flush() })
		return
	}
	if !j.deleting {
		j.deleting, q.kept, q.keptBytes = true, q.kept-1, q.keptBytes-j.bytes
	}
	q.deletions = append(q.deletions, deletion{j, c})
}

// expire deletes the oldest records until the limits are met.
func (q *queue) expire() {
	cfg := &q.l.cfg
	oldest := q.now() - int64(cfg.KeepFor)
	for len(q.finished) > 0 {
		j := q.finished[0]
		if !j.deleting {
			if j.Ended > oldest && q.kept <= cfg.KeepCount && q.keptBytes <= cfg.KeepBytes || j.pinned() {
				break
			}
			q.expiring = max(q.expiring, j.Ended)
			q.forget(j, nil)
		}
		q.finished[0] = nil
		q.finished = q.finished[1:]
	}
	if len(q.finished) > 2*q.kept+1024 { // forgotten ones, behind one that stays
		q.finished = slices.DeleteFunc(q.finished, func(j *job) bool { return j.deleting })
	}
}

// sweep does what is due with time alone.
func (q *queue) sweep() {
	if q.closed {
		return
	}
	q.expire()
	q.flush()
	q.dropPeers(func(p *peer) bool { p.silent++; return p.silent > 3 })
	q.after(min(sweepEvery, max(q.l.cfg.KeepFor, time.Second)), q.sweep)
}

// once ignores all calls of f but the first.
func once(f func(error)) func(error) {
	var o sync.Once
	return func(err error) { o.Do(func() { f(err) }) }
}
