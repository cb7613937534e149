package core

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/tidwall/btree"
)

// Config of a Core.
type Config struct {
	// History is how many rows are kept of each job. Defaults to 20.
	History int
	// EachRow has rows written that lose their place in the history at once, too, one after the other. Defaults to false.
	EachRow bool
	// MaxRows is how many rows are kept of all jobs together, as far as each has more than one. Defaults to 200,000: some 60 MB of a store.
	MaxRows int
	// RetryAfter is the time between a failed attempt and the next. Defaults to 60 s.
	RetryAfter time.Duration
	// DisableAfter is after how many failures in a row a job is disabled. Defaults to 0: never.
	DisableAfter int
	// MaxJobs defaults to 200,000.
	MaxJobs int
	// MaxQueued bounds the runs by hand that a job has waiting. Defaults to 100.
	MaxQueued int
	// MaxCommit is about how many records one Commit writes. Defaults to 1,000.
	MaxCommit int
	// Work bounds how many jobs one Step looks after; the rest is for the next. Defaults to 10,000.
	Work int
}

func (cfg Config) withDefaults() Config {
	for _, f := range []struct {
		value *int
		def   int
	}{{&cfg.History, 20}, {&cfg.MaxRows, 200_000}, {&cfg.MaxJobs, 200_000}, {&cfg.MaxQueued, 100}, {&cfg.MaxCommit, 1_000}, {&cfg.Work, 10_000}} {
		if *f.value <= 0 {
			*f.value = f.def
		}
	}
	if cfg.RetryAfter == 0 {
		cfg.RetryAfter = time.Minute
	}
	return cfg
}

// again is the time after which something is tried again that did not work for a reason that may pass.
const again = 1000 // ms

// A job is what there is once for each: there may be a hundred thousand, so its size counts.
type job struct {
	def      *Job // immutable
	state    State
	next     int64 // the next target, zero: none
	alarm    int64 // when it wants to be looked after, zero: never
	runs     []*run
	children []*job
	pend     *pending
	change   uint32 // counts definitions from 1
	frozen   bool   // another definition is being written
	removed  bool   // and kept for the runs that are not over
	queued   uint64 // what it has to write has this number in the log's queue; zero: nothing
	touched  bool   // to be looked after in this Step
}

// A pending is what a job has to write beside its state and its runs, and whom to answer.
type pending struct {
	rows    []Row
	trims   bool    // rows are to be removed from the history,
	cut     uint64  // from the one with this number on
	gone    []int64 // runs, by Due
	with    []*job  // jobs that are written in the same commit
	waiters []waiter
}

// A waiter is answered when no run of an earlier definition can start any more.
type waiter struct {
	id     uint64
	change uint32
}

func (j *job) pending() *pending {
	if j.pend == nil {
		j.pend = &pending{}
	}
	return j.pend
}

// on reports whether the clock and other jobs may start it.
func (j *job) on() bool { return !j.def.Disabled && !j.state.Off && !j.removed }

// A run is one of a job's, from when it is due until its last attempt has ended.
type run struct {
	Run
	job       *job
	change    uint32 // of the definition by which it was submitted
	fresh     bool   // it is the schedule's next target still, and has no record
	stored    bool   // it may have a record
	dirty     bool
	withdrawn bool // it must not start any more
	unsure    bool // its record says that it was about to be launched, by a process that is no more: see unsent
	why       string
	reportBy  int64 // see reportDeadline
	tries     uint8 // that came to nothing
}

func (r *run) task() string { return TaskID(r.Due, r.Attempt, r.job.def.Name) }

// TaskID is the id of an attempt.
func TaskID(due int64, attempt int, job string) string {
	return "ct:" + strconv.FormatInt(due, 10) + ":" + strconv.Itoa(attempt) + ":" + job
}

// A Core decides what runs when. It belongs to one goroutine.
type Core struct {
	cfg Config
	now time.Time
	ms  int64 // now
	out []Effect

	loaded    bool
	deposed   bool
	began     int64  // when it was loaded
	framework string // as in Loaded
	early     []Event
	jobs      map[string]*job
	live      int             // jobs that are not removed
	rows      int             // of their histories that are stored
	maxRows   int             // Config.MaxRows, or fewer while the store is short of room
	runs      map[string]*run // by the id of the task: submitted and later
	alarms    *btree.BTreeG[*job]
	touched   []*job
	deleted   map[string]int64 // when jobs of these names were, as far as that is remembered
	forgot    int64            // until when others may have been

	failures failures
	store    log
}

// New makes a Core that waits for Loaded.
func New(cfg Config) *Core {
	c := &Core{cfg: cfg.withDefaults(), jobs: map[string]*job{}, runs: map[string]*run{}, deleted: map[string]int64{}}
	c.maxRows = c.cfg.MaxRows
	c.alarms = btree.NewBTreeGOptions(func(a, b *job) bool {
		if a.alarm != b.alarm {
			return a.alarm < b.alarm
		}
		return a.def.Name < b.def.Name
	}, btree.Options{NoLocks: true})
	return c
}

const (
	maxEarly   = 10_000 // requests that wait for Loaded
	maxDeleted = 10_000 // names that are remembered
)

// Step advances the core by one event and appends its effects to out. It is the only way to change the core. Effects must be performed in
// their order.
func (c *Core) Step(now time.Time, ev Event, out []Effect) []Effect {
	if !now.IsZero() { // the date may be set back: what was decided stays so
		c.now, c.ms = now, now.UnixMilli()
	}
	c.out = out
	switch {
	case c.deposed:
		c.decline(ev, "this instance does not lead any more")
	case c.loaded:
		c.step(ev)
	default:
		c.wait(ev)
	}
	if c.loaded && !c.deposed {
		c.due()
		c.tendTouched()
		c.reportFailures()
		c.write()
	}
	out, c.out = c.out, nil
	return out
}

func (c *Core) step(ev Event) {
	switch ev := ev.(type) {
	case Put:
		c.store.changes = append(c.store.changes, change{id: ev.ID, name: ev.Job.Name, def: &ev.Job, sent: ev.Sent})
	case Delete:
		c.store.changes = append(c.store.changes, change{id: ev.ID, name: ev.Name})
	case RunNow:
		c.runNow(ev)
	case Kill:
		c.kill(ev)
	case Succeed:
		c.succeed(ev)
	case Report:
		c.report(ev)
	case Progress:
		c.progress(ev)
	case Told:
		c.told(ev.Outcomes)
		c.after(Release{})
	case Prepared:
		c.prepared(ev.Task)
	case Untaken:
		if r := c.runs[ev.Task]; r != nil {
			c.unstarted(r, ev.Why)
		}
	case Explained:
		if r := c.runs[ev.Task]; r != nil && r.why == "" {
			r.why = ev.Why
		}
	case Committed:
		c.committed(ev)
	case Tick:
	default:
		panic(fmt.Sprintf("chronos: event %T is not known", ev))
	}
}

// wait keeps what comes before the state is loaded.
func (c *Core) wait(ev Event) {
	switch ev := ev.(type) {
	case Loaded:
		c.load(ev)
	case Tick:
	case Prepared:
		c.effect(Veto{"the jobs are not loaded yet"})
	default:
		if len(c.early) >= maxEarly {
			c.decline(ev, "the jobs are not loaded yet")
			return
		}
		c.early = append(c.early, ev)
	}
}

// decline answers what this core will not do.
func (c *Core) decline(ev Event, why string) {
	no := &Refusal{Code: Unavailable, Message: why}
	switch ev := ev.(type) {
	case Put:
		c.refuse(ev.ID, no)
	case Delete:
		c.refuse(ev.ID, no)
	case RunNow:
		c.refuse(ev.ID, no)
	case Kill:
		c.refuse(ev.ID, no)
	case Succeed:
		c.refuse(ev.ID, no)
	case Report:
		c.refuse(ev.ID, no)
	case Progress:
		c.refuse(ev.ID, no)
	case Prepared:
		c.effect(Veto{why})
	}
}

// load takes what the store has: jobs as they were, runs that wait, and tasks that were launched and are adopted.
func (c *Core) load(ev Loaded) {
	c.loaded, c.began, c.framework = true, c.ms, ev.Framework
	c.forgot = ev.Deleted
	for i := range ev.Jobs {
		s := &ev.Jobs[i]
		j := &job{def: &s.Job, state: s.State, change: 1}
		c.jobs[s.Job.Name] = j
		c.live++
		c.rows += c.kept(&j.state)
		c.plan(j)
		c.touch(j)
	}
	for i := range ev.Jobs {
		c.link(c.jobs[ev.Jobs[i].Job.Name], true)
	}
	var adopt []*run
	for i := range ev.Runs {
		s := &ev.Runs[i]
		j := c.jobs[s.Job]
		if j == nil {
			j = &job{def: &Job{Name: s.Job}, removed: true, change: 1}
			c.jobs[s.Job] = j
			c.touch(j)
		}
		r := &run{Run: s.Run, job: j, change: j.change, stored: true}
		if !j.removed && !j.wants(r) {
			r.change = 0 // it began by an earlier definition, or the job is disabled
		}
		switch r.Stage {
		case Submitted: // to a process that is no more
			r.Stage = Waiting
		case Reporting:
			r.Async = true // also in a record of before it was noted
		case Launching:
			r.Stage = Launched
			r.unsure = c.framework != "" && r.Framework == c.framework
		}
		j.runs = append(j.runs, r)
		if r.Stage > Submitted {
			c.runs[r.task()] = r
		}
		if r.Stage == Launched || r.Stage == Running {
			adopt = append(adopt, r)
		}
	}
	early := c.early
	c.early = nil
	for _, r := range adopt {
		if c.runs[r.task()] != r || r.Stage > Running || r.Stage < Launched {
			continue
		}
		c.effect(Adopt{r.task(), r.Run})
		if r.Killed || r.job.removed {
			c.effect(Stop{r.task()})
		}
	}
	for _, ev := range early {
		c.step(ev)
	}
}

// Deadline reports when the core next wants a Tick; zero means never.
func (c *Core) Deadline() time.Time {
	if !c.loaded || c.deposed {
		return time.Time{}
	}
	at := int64(0)
	if j, ok := c.alarms.Min(); ok {
		at = j.alarm
	}
	if c.store.again != 0 && (at == 0 || c.store.again < at) {
		at = c.store.again
	}
	if at == 0 {
		return time.Time{}
	}
	return time.UnixMilli(at)
}

func (c *Core) effect(e Effect) { c.out = append(c.out, e) }

func (c *Core) refuse(id uint64, r *Refusal) {
	c.effect(Answer{id, r, r.Code == Unknown || r.Code == Conflict || r.Code == TooMany})
}

// touch has a job looked after at the end of the Step.
func (c *Core) touch(j *job) {
	if !j.touched {
		j.touched = true
		c.touched = append(c.touched, j)
	}
}

// due touches the jobs whose time has come.
func (c *Core) due() {
	for range c.cfg.Work {
		j, ok := c.alarms.Min()
		if !ok || j.alarm > c.ms {
			return
		}
		c.alarms.Delete(j)
		j.alarm = 0
		c.touch(j)
	}
}

func (c *Core) tendTouched() {
	for i := 0; i < len(c.touched); i++ { // tending one may touch others
		j := c.touched[i]
		j.touched = false
		c.tend(j)
	}
	clear(c.touched)
	c.touched = c.touched[:0]
}

// tend does for a job whatever follows from how things are now.
func (c *Core) tend(j *job) {
	c.sift(j)
	more := c.clock(j)
	c.follow(j)
	c.submit(j)
	c.retire(j)
	c.answer(j)
	c.noteFailing(j)
	if j.removed && len(j.runs) == 0 && j.queued == 0 && j.pend == nil && c.jobs[j.def.Name] == j {
		delete(c.jobs, j.def.Name)
	}
	c.ring(j, more)
}

// ring sets when a job is looked after next.
func (c *Core) ring(j *job, more bool) {
	at := int64(0)
	sooner := func(t int64) {
		if t != 0 && (at == 0 || t < at) {
			at = t
		}
	}
	if more {
		sooner(c.ms)
	}
	head := false
	for _, r := range j.runs {
		if j.frozen {
			break
		}
		head = head || r.fresh
		switch r.Stage {
		case Waiting, Submitted:
			if r.NotBefore > c.ms {
				sooner(r.NotBefore)
			}
			if !r.withdrawn && !(r.fresh && c.behind(j)) { // then the clock waits for a commit
				sooner(c.expiry(j, r))
			}
		case Reporting:
			sooner(c.reportDeadline(r))
		}
	}
	if !head && j.on() && !j.frozen && !c.behind(j) {
		sooner(j.next)
	}
	if at == j.alarm {
		return
	}
	if j.alarm != 0 {
		c.alarms.Delete(j)
	}
	if j.alarm = at; at != 0 {
		c.alarms.Set(j)
	}
}

// link enters a job among the children of its parents, or takes it out.
func (c *Core) link(j *job, in bool) {
	for _, name := range j.def.Parents {
		p := c.jobs[name]
		if p == nil {
			continue
		}
		if in {
			p.children = append(p.children, j)
		} else {
			p.children = slices.DeleteFunc(p.children, func(x *job) bool { return x == j })
		}
	}
}
