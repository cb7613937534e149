package queue

import (
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/ordered"
)

// burstsPerPeriod is how finely starts are remembered. All starts of a burst count until its last one
// is a period old, so a limit is never exceeded, and at most this fraction of it is lost.
const burstsPerPeriod = 32

// limits holds the keys of Task.Limit that have open jobs or recent starts.
type limits struct {
	keys  map[string]*limitKey
	due   ordered.Tree[*limitKey]
	dirty []*limitKey // their starts differ from the store's
}

// A limitKey admits its jobs while they are below the limit. A job takes its slot and its token when
// it is admitted, so that it can be launched at any moment after that.
type limitKey struct {
	limit  core.Limit // of the newest job
	newest uint64     // that job's seq
	jobs   int        // that are not settled
	held   [stages]heap
	places int     // jobs that are in progress
	slots  int     // jobs that are admitted or run
	tokens int     // jobs that are admitted and not launched
	starts []burst // within the period, oldest first; they are stored

	due           int64 // when the oldest start leaves the period; 0 if there is none
	dirty, stored bool
}

// A stage says what a held job needs. Each has a heap, so that no job waits behind one that needs more.
type stage int

const (
	beginning stage = iota // a place, a token and a slot
	starting               // a token and a slot
	resuming               // a slot
	stages
)

func (q *Queue) stageOf(j *record) stage {
	switch {
	case !j.entered && !q.belowSameKey(j):
		return beginning
	case !j.resumes():
		return starting
	}
	return resuming
}

// resumes reports whether the job's last attempt that has ended was suspended or parked.
func (j *record) resumes() bool {
	if j.isParked() && j.run.counted { // it has a history
		return true
	}
	return j.run != nil && len(j.run.past) > 0 && j.run.past[len(j.run.past)-1].state == envelope.Suspended
}

// begun reports whether the job has had an attempt since it was submitted or retried.
func (j *record) begun() bool {
	r := j.readRun()
	return r != nil && r.attempts > j.extras().Retried
}

// belowSameKey reports whether an ancestor has the job's key. The job then needs no place, or it could
// wait for one that is free only after its own end.
func (q *Queue) belowSameKey(j *record) bool {
	for up := q.parentOf(j); up != nil && !up.isArray(); up = q.parentOf(up) {
		if up.opts().limit.Key == j.options.limit.Key {
			return true
		}
	}
	return false
}

func (q *Queue) takePlace(k *limitKey, j *record) {
	if !j.entered && !q.belowSameKey(j) {
		j.entered = true
		k.places++
	}
}

func (k *limitKey) freePlace(j *record) {
	if j.entered {
		j.entered = false
		k.places--
	}
}

// keyAdmits reports whether a job needs no slot, has one, or is the next to get one.
func (q *Queue) keyAdmits(j *record) bool {
	k := q.keyOf(j)
	if k == nil || j.slot {
		return true
	}
	line := k.next()
	return line != nil && line.first() == j
}

type burst struct {
	first, last int64
	count       int
}

func dueBefore(a, b *limitKey) bool {
	return a.due < b.due || a.due == b.due && a.limit.Key < b.limit.Key
}

func (l *limits) firstDue() int64 {
	if k, ok := l.due.Min(); ok {
		return k.due
	}
	return 0
}

// keyOf returns the key that limits a registered job, or nil. The limit of an array is for its members.
func (q *Queue) keyOf(j *record) *limitKey {
	if j.options == nil || j.options.limit.Key == "" || j.isArray() {
		return nil
	}
	return q.limits.keys[j.options.limit.Key]
}

func (q *Queue) joinKey(j *record) {
	if j.options == nil || j.options.limit.Key == "" || j.isArray() {
		return
	}
	k := q.keyOf(j)
	if k == nil {
		k = new(limitKey)
		q.limits.keys[j.options.limit.Key] = k
	}
	k.jobs++
	if j.begun() {
		q.takePlace(k, j)
	}
	if j.seq > k.newest {
		k.limit, k.newest = j.options.limit, j.seq
	}
}

func (q *Queue) leaveKey(j *record) {
	if k := q.keyOf(j); k != nil {
		k.jobs--
		k.freePlace(j)
		q.wakeKey(k)
	}
}

// occupyKey gives a job its slot, and a token until its launch. A running job gets one beyond the limit:
// its attempt began under another leader, or just before it was recalled.
func (q *Queue) occupyKey(j *record) {
	k := q.keyOf(j)
	if k == nil {
		return
	}
	q.takePlace(k, j)
	if !j.slot {
		j.slot = true
		k.slots++
	}
	k.setToken(j, !j.launched() && !j.resumes())
	if j.launched() {
		q.wakeKey(k)
	}
}

func (k *limitKey) setToken(j *record, has bool) {
	if has && !j.token {
		k.tokens++
	} else if j.token && !has {
		k.tokens--
	}
	j.token = has
}

// countStart counts a launch against Limit.Starts.
func (q *Queue) countStart(j *record) {
	k := q.keyOf(j)
	if k == nil || k.limit.Starts == 0 || j.resumes() {
		return
	}
	if n := len(k.starts); n == 0 || q.now-k.starts[n-1].first >= int64(k.limit.Per)/burstsPerPeriod {
		k.starts = append(k.starts, burst{first: q.now})
	}
	b := &k.starts[len(k.starts)-1]
	b.last, b.count = q.now, b.count+1
	q.markKeyDirty(k)
}

func (q *Queue) vacateKey(j *record) {
	if !j.slot {
		return
	}
	k := q.keyOf(j)
	k.slots--
	j.slot = false
	k.setToken(j, false)
	if !j.begun() {
		k.freePlace(j)
	}
	q.wakeKey(k)
}

func (q *Queue) markKeyDirty(k *limitKey) {
	if !k.dirty {
		k.dirty = true
		q.limits.dirty = append(q.limits.dirty, k)
	}
}

func (k *limitKey) hasRoom(s stage) bool {
	used := k.tokens
	for _, b := range k.starts {
		used += b.count
	}
	return (k.limit.Running == 0 || k.slots < k.limit.Running) &&
		(s == resuming || k.limit.Starts == 0 || used < k.limit.Starts) &&
		(s != beginning || k.limit.InProgress == 0 || k.places < k.limit.InProgress)
}

// next returns the heap of the most urgent held job that has room, or nil.
func (k *limitKey) next() (best *heap) {
	for s := range stages {
		if h := &k.held[s]; h.len() > 0 && k.hasRoom(s) && (best == nil || h.before(best)) {
			best = h
		}
	}
	return best
}

// wakeKey admits the held jobs that have room now, and forgets a key that is no longer needed.
func (q *Queue) wakeKey(k *limitKey) {
	k.starts = slices.DeleteFunc(k.starts, func(b burst) bool { return b.last+int64(k.limit.Per) <= q.now })
	for h := k.next(); h != nil; h = k.next() {
		q.proceed(h.first())
	}
	var due int64
	if len(k.starts) > 0 {
		due = k.starts[0].last + int64(k.limit.Per)
	}
	if due != k.due {
		q.limits.due.Delete(k)
		k.due = due
		if due != 0 {
			q.limits.due.Set(k)
		}
	}
	switch {
	case k.jobs > 0 || len(k.starts) > 0 || k.dirty:
	case k.stored:
		q.markKeyDirty(k) // the commit deletes it, and wakes it again
	case q.limits.keys[k.limit.Key] == k:
		delete(q.limits.keys, k.limit.Key)
	}
}

func (q *Queue) wakeDueKeys() {
	for range maxWork {
		k, ok := q.limits.due.Min()
		if !ok || k.due > q.now {
			return
		}
		q.wakeKey(k)
	}
}
