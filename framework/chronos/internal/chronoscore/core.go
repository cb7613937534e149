package chronoscore

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/meros-project/meros/internal/base/ordered"
)

// Config of a Core.
type Config struct {
	// History is how many rows are kept of each job. Defaults to 20.
	History int
	// EachRow stores every row, including those that newer rows replace at once. Defaults to false.
	EachRow bool
	// MaxRows limits the rows of all jobs together; each job keeps at least one. Defaults to
	// 200,000.
	MaxRows int
	// RetryAfter is the time between a failed attempt and the next. Defaults to 60 s.
	RetryAfter time.Duration
	// DisableAfter is after how many failures in a row a job is disabled. Defaults to 0: never.
	DisableAfter int
	// MaxJobs defaults to 200,000.
	MaxJobs int
	// MaxQueued bounds a job's waiting manual runs. Defaults to 100.
	MaxQueued int
	// MaxCommit is about how many records one Commit writes. Defaults to 1,000.
	MaxCommit int
	// Work bounds how many jobs' timers fire in one Step. Defaults to 10,000.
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
	cfg.RetryAfter = cmp.Or(cfg.RetryAfter, time.Minute)
	return cfg
}

// retryDelay is the delay after a transient failure.
const retryDelay = 1000 // ms

// maxBackoffShift is how often that delay doubles for a run that does not start.
const maxBackoffShift = 6

// A job holds a definition, its state and its runs. At most one run is unrecorded. There may be
// 100,000 jobs, so rarely used fields are in pending.
type job struct {
	def        *Job // immutable
	state      State
	next       int64 // the next target, zero: none
	revisit    int64 // an earlier, unserved target that is ahead again since the clock was set back; zero: none
	wakeAt     int64 // when to reconcile it next; zero for never
	runs       []*run
	children   []*job
	pend       *pending
	generation uint32 // incremented when waiting runs must be checked again
	frozen     bool   // another definition is being written
	removed    bool   // and kept for the runs that are not over
	alarmed    bool   // this leader has raised its alarm
	begunHere  bool   // its schedule began when this leader received it, so no other cluster has it
	queued     uint64 // its sequence number in the write queue; zero if clean
	touched    bool   // to be reconciled in this Step
}

// A pending holds a job's unwritten changes other than its state and runs, and its waiting callers.
type pending struct {
	rows        []Row
	trimHistory bool    // rows are to be removed from the history
	trimFrom    uint64  // the number of the first of those rows
	deletedRuns []int64 // runs, by Due
	sameCommit  []*job  // jobs that are written in the same commit
	waiters     []waiter
}

// A waiter is answered when no run of an earlier definition can start any more.
type waiter struct {
	id         uint64
	generation uint32
}

func (j *job) pending() *pending {
	if j.pend == nil {
		j.pend = &pending{}
	}
	return j.pend
}

// enabled reports whether the schedule and the parents may start the job.
func (j *job) enabled() bool { return !j.def.Disabled && !j.state.Off && !j.removed }

// A run is one execution of a job, from when it is due until its last attempt has ended.
type run struct {
	Run
	job         *job
	generation  uint32 // of the job when the run was submitted
	unrecorded  bool   // it is still the schedule's next target, and has no record
	stored      bool   // it may have a record
	dirty       bool
	withdrawn   bool // it must not start any more
	unsure      bool // an earlier leader stored it as Launching; see neverLaunched
	unreachable bool // the master has lost its slave
	why         string
	waitReason  string // the launcher's explanation, a sentence without its subject
	foundAt     int64  // when Chronos came to the latest target of an outage; zero for other runs
	reportBy    int64  // see reportDeadline
	ended       int64  // the time of the attempt's last status; zero if its end has none
	tries       uint8  // launches that never started, for the backoff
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

	loaded            bool
	deposed           bool
	began             int64  // when it was loaded
	restoredAt        int64  // as in Loaded, or the end of the hold
	framework         string // as in Loaded
	early             []Event
	jobs              map[string]*job
	live              int             // jobs that are not removed
	rows              int             // stored history rows of all jobs
	maxRows           int             // Config.MaxRows, or fewer while the store is short of room
	runs              map[string]*run // by the id of the task: submitted and later
	timers            ordered.Tree[*job]
	touched           []*job
	deleted           map[string]int64 // deletion times of recently deleted jobs
	deletionsPrunedAt int64            // deleted may lack the deletions up to this time

	hold     hold
	failures failures
	writes   writeQueue
}

// New makes a Core that waits for Loaded.
func New(cfg Config) *Core {
	c := &Core{cfg: cfg.withDefaults(), jobs: map[string]*job{}, runs: map[string]*run{}, deleted: map[string]int64{}}
	c.maxRows = c.cfg.MaxRows
	c.failures.byRole = ordered.NewMap[string, ordered.Set[string]]()
	c.timers = ordered.NewTree(func(a, b *job) bool {
		if a.wakeAt != b.wakeAt {
			return a.wakeAt < b.wakeAt
		}
		return a.def.Name < b.def.Name
	})
	return c
}

const (
	maxEarly   = 10_000 // requests that wait for Loaded
	maxDeleted = 10_000 // names that are remembered
)

// Step advances the core by one event and appends its effects to out. It is the only way to change
// the core. Effects must be performed in order.
func (c *Core) Step(now time.Time, ev Event, out []Effect) []Effect {
	if !now.IsZero() { // the clock may go back; earlier decisions stand
		back := c.ms - now.UnixMilli()
		c.now, c.ms = now, now.UnixMilli()
		if back > clockTolerance && c.Loaded() {
			c.clockSetBack(back)
		}
	}
	c.out = out
	switch {
	case c.deposed:
		c.decline(ev, "this instance does not lead any more")
	case c.loaded:
		c.step(ev)
	default:
		c.stepBeforeLoad(ev)
	}
	if c.loaded && !c.deposed {
		c.fireTimers()
		c.reconcileTouched()
		c.reportFailures()
		c.startCommit()
	}
	out, c.out = c.out, nil
	return out
}

func (c *Core) step(ev Event) {
	switch ev := ev.(type) {
	case Put:
		c.writes.changes = append(c.writes.changes, change{id: ev.ID, name: ev.Job.Name, def: &ev.Job, sent: ev.Sent, unlessPaused: ev.UnlessPaused})
	case SetDisabled:
		c.writes.changes = append(c.writes.changes, change{id: ev.ID, name: ev.Name, toggle: &ev, sent: c.now})
	case Delete:
		c.writes.changes = append(c.writes.changes, change{id: ev.ID, name: ev.Name})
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
		c.handleOutcomes(ev.Outcomes)
		c.afterCommit(Release{})
	case Prepared:
		c.handlePrepared(ev.Task)
	case Untaken:
		if r := c.runs[ev.Task]; r != nil {
			c.requeueUnstarted(r, ev.Why)
		}
	case Explained:
		if r := c.runs[ev.Task]; r != nil && r.why == "" {
			r.why = ev.Why
			r.waitReason = ev.Why
		}
	case Resumed:
		c.endHold()
	case Committed:
		c.committed(ev)
	case Tick:
	default:
		panic(fmt.Sprintf("chronos: event %T is not known", ev))
	}
}

// stepBeforeLoad queues events until Loaded arrives.
func (c *Core) stepBeforeLoad(ev Event) {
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

// decline refuses a request or a launch that this core cannot serve.
func (c *Core) decline(ev Event, why string) {
	no := &Refusal{Code: Unavailable, Message: why}
	switch ev := ev.(type) {
	case Put:
		c.refuse(ev.ID, no)
	case SetDisabled:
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

// load restores jobs and runs, adopts launched tasks, and replays the queued events.
func (c *Core) load(ev Loaded) {
	c.loaded, c.began, c.framework = true, c.ms, ev.Framework
	c.hold.active = ev.OnHold
	c.restoredAt = ev.RestoredAt
	c.deletionsPrunedAt = ev.Deleted
	for i := range ev.Jobs {
		s := &ev.Jobs[i]
		j := &job{def: &s.Job, state: s.State, generation: 1}
		c.jobs[s.Job.Name] = j
		c.live++
		c.rows += c.keptRows(&j.state)
		c.planNextTarget(j)
		c.planRevisit(j)
		c.touch(j)
	}
	for i := range ev.Jobs {
		c.linkToParents(c.jobs[ev.Jobs[i].Job.Name], true)
	}
	var adopt []*run
	for i := range ev.Runs {
		s := &ev.Runs[i]
		j := c.jobs[s.Job]
		if j == nil {
			j = &job{def: &Job{Name: s.Job}, removed: true, generation: 1}
			c.jobs[s.Job] = j
			c.touch(j)
		}
		r := &run{Run: s.Run, job: j, generation: j.generation, stored: true}
		r.NotBefore = min(r.NotBefore, c.ms+max(c.cfg.RetryAfter.Milliseconds(), retryDelay<<maxBackoffShift)) // the clock may have been ahead
		if !j.removed && !j.wants(r) {
			r.generation = 0 // it began by an earlier definition, or the job is disabled
		}
		switch r.Stage {
		case Submitted: // to a launcher that no longer exists
			r.Stage = Waiting
		case Reporting:
			r.Async = true // older records lack the field
		case Launching:
			r.Stage = Launched
			r.unsure = c.framework != "" && r.Framework == c.framework
		}
		if r.owed() && j.wants(r) {
			c.markIfLatestOfOutage(j, r)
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
	if j, ok := c.timers.Min(); ok {
		at = j.wakeAt
	}
	if c.writes.retryAt != 0 && (at == 0 || c.writes.retryAt < at) {
		at = c.writes.retryAt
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

// touch queues a job for reconciliation at the end of the Step.
func (c *Core) touch(j *job) {
	if !j.touched {
		j.touched = true
		c.touched = append(c.touched, j)
	}
}

// fireTimers touches the jobs whose timers have expired.
func (c *Core) fireTimers() {
	for range c.cfg.Work {
		j, ok := c.timers.Min()
		if !ok || j.wakeAt > c.ms {
			return
		}
		c.timers.Delete(j)
		j.wakeAt = 0
		c.touch(j)
	}
}

func (c *Core) reconcileTouched() {
	for i := 0; i < len(c.touched); i++ { // the list may grow meanwhile
		j := c.touched[i]
		j.touched = false
		c.reconcileJob(j)
	}
	clear(c.touched)
	c.touched = c.touched[:0]
}

// reconcileJob brings a job's runs in line with its definition and the time.
func (c *Core) reconcileJob(j *job) {
	more := false
	if !c.hold.active {
		c.revisitTarget(j)
		c.checkWaitingRuns(j)
		more = c.processTargets(j)
		c.startIfParentsDone(j)
		c.submitRuns(j)
		c.disableIfExhausted(j)
	}
	c.answerWaiters(j)
	c.noteFailing(j)
	if j.removed && len(j.runs) == 0 && j.queued == 0 && j.pend == nil && c.jobs[j.def.Name] == j {
		delete(c.jobs, j.def.Name)
	}
	if c.hold.active {
		c.setTimer(j, c.noteDue(j))
		return
	}
	c.resetTimer(j, more)
}

// resetTimer sets a job's timer to its earliest deadline, or to now if more is set.
func (c *Core) resetTimer(j *job, more bool) {
	at := int64(0)
	sooner := func(t int64) {
		if t != 0 && (at == 0 || t < at) {
			at = t
		}
	}
	if more {
		sooner(c.ms)
	}
	hasUnrecorded := false
	for _, r := range j.runs {
		if j.frozen {
			break
		}
		hasUnrecorded = hasUnrecorded || r.unrecorded
		switch r.Stage {
		case Waiting, Submitted:
			if r.NotBefore > c.ms {
				sooner(r.NotBefore)
			}
			if !r.withdrawn && !(r.unrecorded && c.historyBacklogged(j)) { // then the clock waits for a commit
				sooner(c.expiry(j, r))
			}
		case Reporting:
			sooner(c.reportDeadline(r))
		}
	}
	if !hasUnrecorded && j.enabled() && !j.frozen && !c.historyBacklogged(j) {
		sooner(j.next)
	}
	if j.enabled() && !j.frozen {
		sooner(j.revisit)
	}
	if _, from := j.overrun(); from > c.ms {
		sooner(from)
	}
	if r := j.waitingForRoom(); r != nil && r.Due+longWait > c.ms {
		sooner(r.Due + longWait)
	}
	c.setTimer(j, at)
}

// setTimer replaces a job's timer; zero stops it.
func (c *Core) setTimer(j *job, at int64) {
	if at == j.wakeAt {
		return
	}
	if j.wakeAt != 0 {
		c.timers.Delete(j)
	}
	j.wakeAt = at
	if at != 0 {
		c.timers.Set(j)
	}
}
