package queue

import (
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

const (
	defaultWindow = 4096
	// memoryPerPlace is the Config.Memory that a place in the default window takes.
	memoryPerPlace = 64 << 10
	// Once the windows of all classes together hold sharedWindows times Config.Window, each class may
	// fill only a smallWindows-th of its own.
	sharedWindows = 8
	smallWindows  = 64
	// The same holds once their templates have windowBytes, since each is decoded for the core.
	windowBytes = 16 << 20
)

// dispatch holds the waiting jobs, except those at the limit of their key.
type dispatch struct {
	paused    ordered.Map[string, *heap] // by name
	classes   map[uint64]*class          // by template.shape
	offered   int                        // jobs in the windows of all classes
	templates map[*template]int          // how many of these jobs have each
	bytes     int                        // of these templates
	inputs    int64                      // the bytes of these jobs' inputs, with the results that they are given
}

// A class is the jobs that fit the same slaves and have the same priority.
type class struct {
	ready     heap  // wait for room in the window
	offered   int   // are in the window: the placement core is looking for a slave
	inputs    int64 // the bytes of their inputs
	templates int
}

func (q *Queue) joinClass(shape uint64) *class {
	c := q.dispatch.classes[shape]
	if c == nil {
		c = new(class)
		q.dispatch.classes[shape] = c
	}
	c.templates++
	return c
}

func (q *Queue) leaveClass(shape uint64) {
	c := q.dispatch.classes[shape]
	c.templates--
	if c.templates == 0 {
		delete(q.dispatch.classes, shape)
	}
}

// passGates takes a waiting job as far towards the placement core as it may go.
func (q *Queue) passGates(j *record) {
	if q.hold.active || j.extras().Held || q.holdIfPaused(j) || q.holdIfNoWorker(j) {
		return
	}
	if k := q.keyOf(j); k != nil {
		k.held[q.stageOf(j)].pushByPriority(j)
		q.wakeKey(k)
		return
	}
	q.enterClass(j)
}

func (q *Queue) holdIfPaused(j *record) bool {
	held, paused := q.dispatch.paused.Get(j.template.name)
	if paused {
		held.pushByPriority(j)
	}
	return paused
}

func (q *Queue) enterClass(j *record) {
	c := j.class()
	c.ready.pushByPriority(j)
	q.fillWindow(c)
}

func (q *Queue) fillWindow(c *class) {
	for c.ready.len() > 0 {
		size := q.cfg.Window
		crowded := q.dispatch.offered >= sharedWindows*size || q.dispatch.bytes >= windowBytes
		if crowded || q.load() > q.bytesAt(beginMark) {
			size = max(size/smallWindows, 1)
		}
		if c.offered >= size || q.windowIsHeavy(c) {
			return
		}
		j := c.ready.pop()
		if q.holdIfMemoryIsLow(j) {
			continue
		}
		q.countInWindow(j, 1)
		q.enterCore(j)
	}
}

// windowIsHeavy reports whether the inputs in a window take as much memory as it may have.
func (q *Queue) windowIsHeavy(c *class) bool {
	limit := q.cfg.HotBytes / 4
	if q.dispatch.inputs >= q.cfg.HotBytes {
		limit = q.cfg.HotBytes / smallWindows
	}
	return q.cfg.HotBytes > 0 && c.inputs > limit
}

// countInWindow records that a job enters its window (n is 1) or leaves it (-1).
func (q *Queue) countInWindow(j *record, n int) {
	t, d := j.template, &q.dispatch
	before := d.templates[t]
	d.templates[t] = before + n
	if before == 0 {
		d.bytes += len(t.text)
	} else if before+n == 0 {
		d.bytes -= len(t.text)
		delete(d.templates, t)
	}
	j.offered, j.entering = n > 0, false
	if n > 0 {
		_, results := q.givenResults(j)
		j.carried = int32(j.data.len() + results)
	}
	c, input := j.class(), int64(n)*int64(j.carried)
	c.offered += n
	c.inputs += input
	d.inputs += input
	d.offered += n
}

func (q *Queue) leaveWindow(j *record) {
	if j.offered {
		q.countInWindow(j, -1)
		q.fillWindow(j.class())
	}
}

// handOver gives a job to the placement core, with whatever its record says of earlier attempts.
func (q *Queue) handOver(j *record) {
	spec, err := j.spec()
	if err != nil {
		q.finishUnlaunched(j, offer.Error, "its stored description is damaged: "+validText(err.Error()))
		return
	}
	q.identify(j, spec)
	j.applyUpdate(spec)
	if err := q.completeFiles(j, spec); err != nil && !j.launched() {
		q.finishUnlaunched(j, offer.Error, validText(err.Error()))
		return
	}
	ev := core.Restored{Task: spec.Task, Group: spec.Group, Gated: true, Unsure: q.cfg.Foreign || q.hold.restored}
	ev.Seniority = q.seniority(j)
	if r := j.run; r != nil {
		ev.Attempts, ev.Failures, ev.Losses, ev.At = r.attempts, r.failures, r.losses, r.at
		ev.MemoryRetries = j.extras().MemoryRetries
	}
	if !j.launched() {
		ev.Wrap = q.wrapFor(j)
		ev.Avoid = q.avoidedBy(j)
	}
	j.placed = true
	q.recount(j)
	q.place(ev)
}

// resumeAttempt has the placement core adopt the attempt that a record says may be running.
func (q *Queue) resumeAttempt(j *record) {
	q.markRunning(j, false)
	if q.hold.active {
		return
	}
	q.handOver(j)
	r := j.run
	if r.cancelled && j.placed {
		q.cancel(j, r.policy)
	}
	q.resumeRequeue(j)
	for i := 0; i < len(r.at) && i < len(r.ends); i++ { // members whose end was acknowledged
		if r.ends[i].State != "" {
			st := r.ends[i].status()
			st.TaskID = r.at[i].Task
			q.place(core.Updated{Status: st})
		}
	}
}

// markRunning takes a job out of wherever it waited. Launched says that its attempt is a new one.
func (q *Queue) markRunning(j *record, launched bool) {
	j.leaveHeap()
	q.setState(j, running)
	q.occupyKey(j, launched)
	q.leaveWindow(j)
}

// withdraw takes a job out of wherever it waits, and frees its places in the window and under its key.
func (q *Queue) withdraw(j *record) {
	j.leaveHeap()
	q.vacateKey(j)
	q.leaveWindow(j)
}

// setPaused pauses or resumes the jobs of a name. Attempts that have begun go on.
func (q *Queue) setPaused(name string, pause bool, share *Share) error {
	held, paused := q.dispatch.paused.Get(name)
	switch {
	case pause == paused:
	case !pause:
		q.dispatch.paused.Delete(name)
		q.writeSetting(pausePrefix+name, nil)
		for held.len() > 0 {
			q.passGates(held.pop())
		}
	case q.journal.full:
		return q.cfg.ErrFull
	default:
		if err := q.checkPause(name, share); err != nil {
			return err
		}
		q.dispatch.paused.Set(name, new(heap))
		q.writeSetting(pausePrefix+name, []byte("{}"))
		q.recall(name)
	}
	return nil
}

// recall takes the waiting jobs of a name that was just paused, or has no worker, back behind the first gate.
func (q *Queue) recall(name string) {
	s := newSelector(&job.Filter{Names: []string{name}, States: []job.State{job.Waiting}})
	jobs, _ := q.find(s, &job.Query{Limit: len(q.jobs) + 1, OldestFirst: true})
	jobs = slices.DeleteFunc(jobs, func(j *record) bool { return j.finished() || j.refused || j.run != nil && j.run.cancelled })
	for _, j := range jobs { // or they would move up into the places that the others free
		j.leaveHeap()
	}
	for _, j := range jobs {
		q.reconsider(j)
	}
}
