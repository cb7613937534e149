package queue

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/ordered"
)

// burstsPerPeriod is how finely starts are remembered. All starts of a burst count until its last one
// is a period old, so a limit is never exceeded, and at most this fraction of it is lost.
const burstsPerPeriod = 32

// limits holds the keys of Task.Limit that have open jobs or recent starts.
type limits struct {
	*step
	jobs    *jobTable
	proceed func(*record) // lets the first job of a line go on

	keys  map[string]*limitKey
	due   ordered.Tree[*limitKey]
	dirty []*limitKey // their starts differ from the store's

	// lead is maxLead, or the shortest period of a start in the present Observed. The starts of several
	// periods must not pile up behind one commit.
	lead time.Duration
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

// hold lines up a job that its key does not admit.
func (l *limits) hold(j *record) {
	k, s := l.keyOf(j), resuming
	if !j.entered && !l.jobs.belowSameKey(j) {
		s = beginning
	} else if !j.resumes() {
		s = starting
	}
	k.held[s].pushByPriority(j)
	l.wake(k)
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
func (t jobTable) belowSameKey(j *record) bool {
	sameKey := func(up *record) bool { return !up.isArray() && up.opts().limit.Key == j.options.limit.Key }
	return t.firstAbove(t.parentOf(j), sameKey) != nil
}

func (l *limits) takePlace(k *limitKey, j *record) {
	setCounted(&j.entered, &k.places, j.entered || !l.jobs.belowSameKey(j))
}

// admits reports whether a job needs no slot, has one, or is the next to get one.
func (l *limits) admits(j *record) bool {
	k := l.keyOf(j)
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
func (l *limits) keyOf(j *record) *limitKey {
	if j.options == nil || j.options.limit.Key == "" || j.isArray() {
		return nil
	}
	return l.keys[j.options.limit.Key]
}

func (l *limits) join(j *record) {
	if j.options == nil || j.options.limit.Key == "" || j.isArray() {
		return
	}
	k := l.keyOf(j)
	if k == nil {
		k = new(limitKey)
		l.keys[j.options.limit.Key] = k
	}
	k.jobs++
	if j.begun() {
		l.takePlace(k, j)
	}
	if j.seq > k.newest {
		k.limit, k.newest = j.options.limit, j.seq
	}
}

func (l *limits) leave(j *record) {
	if k := l.keyOf(j); k != nil {
		k.jobs--
		setCounted(&j.entered, &k.places, false)
		l.wake(k)
	}
}

// occupy gives a job its slot, and a token until its launch. A running job gets one beyond the limit:
// its attempt began under another leader, or just before it was recalled.
func (l *limits) occupy(j *record) {
	k := l.keyOf(j)
	if k == nil {
		return
	}
	l.takePlace(k, j)
	setCounted(&j.slot, &k.slots, true)
	setCounted(&j.token, &k.tokens, !j.launched() && !j.resumes())
	if j.launched() {
		l.wake(k)
	}
}

// setCounted sets or clears a job's flag, and keeps the count of the jobs that have it.
func setCounted(flag *bool, count *int, on bool) {
	if on && !*flag {
		*count++
	} else if *flag && !on {
		*count--
	}
	*flag = on
}

// countStart counts a launch against Limit.Starts.
func (l *limits) countStart(j *record) {
	k := l.keyOf(j)
	if k == nil || k.limit.Starts == 0 || j.resumes() {
		return
	}
	if n := len(k.starts); n == 0 || l.now-k.starts[n-1].first >= int64(k.limit.Per)/burstsPerPeriod {
		k.starts = append(k.starts, burst{first: l.now})
	}
	b := &k.starts[len(k.starts)-1]
	b.last, b.count = l.now, b.count+1
	l.lead = min(l.lead, k.limit.Per)
	l.markDirty(k)
}

func (l *limits) vacate(j *record) {
	if !j.slot {
		return
	}
	k := l.keyOf(j)
	setCounted(&j.slot, &k.slots, false)
	setCounted(&j.token, &k.tokens, false)
	if !j.begun() {
		setCounted(&j.entered, &k.places, false)
	}
	l.wake(k)
}

func (l *limits) markDirty(k *limitKey) {
	if !k.dirty {
		k.dirty = true
		l.dirty = append(l.dirty, k)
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

// wake admits the held jobs that have room now, and forgets a key that is no longer needed.
func (l *limits) wake(k *limitKey) {
	k.starts = slices.DeleteFunc(k.starts, func(b burst) bool { return b.last+int64(k.limit.Per) <= l.now })
	for h := k.next(); h != nil; h = k.next() {
		l.proceed(h.first())
	}
	var due int64
	if len(k.starts) > 0 {
		due = k.starts[0].last + int64(k.limit.Per)
	}
	if due != k.due {
		l.due.Delete(k)
		k.due = due
		if due != 0 {
			l.due.Set(k)
		}
	}
	switch {
	case k.jobs > 0 || len(k.starts) > 0 || k.dirty:
	case k.stored:
		l.markDirty(k) // the commit deletes it, and wakes it again
	case l.keys[k.limit.Key] == k:
		delete(l.keys, k.limit.Key)
	}
}

func (l *limits) wakeDue() {
	for range maxWork {
		k, ok := l.due.Min()
		if !ok || k.due > l.now {
			return
		}
		l.wake(k)
	}
}
