package queue

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/calendar"
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/keptprefix"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
	"github.com/meros-project/meros/offer/resource"
)

// A world plays the store and a cluster of one slave to a Queue and a placement core.
type world struct {
	t          testing.TB
	cfg        Config
	start, now time.Time
	out        strings.Builder

	store     map[string][]byte
	saved     map[string][]byte // a snapshot of it
	epoch     uint64
	inFlight  *Commit
	slowStore bool // commits wait for finishCommit
	limit     int  // if not zero, commits that leave more bytes than this are refused; submissions get 15/16
	padded    bool // submissions must also leave room for their Reserve, as in package headroom
	storeFull bool // commits that write are refused
	wasFull   bool // and one was
	drawn     bool // commits that succeed use the headroom
	oldStore  bool // commits that keep a prefix are refused
	noPatches bool // commits with a patch are refused
	conflicts int  // commits that either has refused
	written   int  // bytes of the values in all commits

	fetching  *Fetch
	readFault string // "slow" waits for finishFetch; "fail" and "damage" are answered at once
	read      int    // bytes that takeovers have read besides outlines
	shortened Shortened
	memoryLow MemoryLow
	pauses    Pauses
	leftovers Leftovers
	failures  Failures
	hints     []string
	messages  []Message
	shortage  StoreResult // if not OK, the answer to commits with submissions

	idsForgotten IDsForgotten

	disallowed string     // the ID of a job that the placement core rejects
	verdict    Authorized // the answer to Authorize
	storeLimit int64      // the answer to ReadLimit

	total    int // cpus
	cpus     int // that are free
	running  map[offer.TaskID]offer.Task
	unacked  []offer.Status // final statuses that the slave would send again
	statuses int
	build    string // of the slave, after a deploy
	silent   bool   // kills have no effect
	onLaunch func(offer.Task)

	stepResult []byte // of the steps without children that succeed in answerAttempts
	terse      bool   // out lacks what attempts are given, which is slow to decode

	q        *Queue
	c        *launchercore.Core
	todo     []func()
	outcomes []core.Outcome // that the queue has not seen
	deferred []func()       // wait for those outcomes
	observed []openBatch    // wait for Persisted
	overlaps int            // batches that began while another was open
	revoked  map[offer.TaskID]bool
}

func newWorld(t testing.TB) *world {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	w := &world{t: t, start: start, now: start, store: map[string][]byte{}, running: map[offer.TaskID]offer.Task{}, total: 100, epoch: 1}
	w.cfg = Config{Core: core.Config{MaxTasks: 2_000_000, JoinRoles: true}, KeepFor: time.Hour, KeepFailedFor: 7 * time.Hour, KeepAtLeast: time.Minute,
		KeepCount: 100_000, KeepBytes: 64 << 20, ErrFull: errors.New("the store is full"),
		ErrMemory: errors.New("memory is low"), ErrDisk: errors.New("disk space is low"),
		Crontab: func(text, zone string) (Calendar, error) { return calendar.ParseCrontab(text, time.UTC) }}
	return w
}

func (w *world) say(format string, args ...any) { fmt.Fprintf(&w.out, format+"\n", args...) }

func (w *world) entries() (entries []keyvalue.Entry) {
	for _, key := range slices.Sorted(maps.Keys(w.store)) {
		entries = append(entries, keyvalue.Entry{Key: key, Value: w.store[key]})
	}
	return entries
}

// lead starts a leader that knows only the store. A commit that is in flight is lost.
func (w *world) lead() {
	w.inFlight, w.todo, w.outcomes, w.deferred, w.observed, w.revoked = nil, nil, nil, nil, nil, map[offer.TaskID]bool{}
	w.fetching = nil
	w.q, w.cpus = New(w.cfg), w.total-len(w.running)
	w.c, _ = launchercore.New(core.Config{Gather: -1, RetryUnstarted: true})
	effects, err := w.q.LoadOutline(w.now, w.outline(), w.epoch, nil)
	require.NoError(w.t, err)
	w.perform(effects)
	w.settle()
}

// restore goes back to the snapshot. The slave has lost its tasks.
func (w *world) restore() {
	w.store, w.unacked = maps.Clone(w.saved), nil
	clear(w.running)
	w.epoch += 1 << 32
	w.lead()
}

func (w *world) step(ev Event) { w.perform(w.q.Step(w.now, ev, nil)) }

func (w *world) later(f func()) { w.todo = append(w.todo, f) }

func (w *world) perform(effects []Effect) {
	for _, e := range effects {
		switch e := e.(type) {
		case *Answered:
			e.Request.Caller.(func(Answer, error))(e.Answer, e.Err)
		case Commit:
			require.Nil(w.t, w.inFlight)
			require.Nil(w.t, kvtable.Check(e.Changes))
			w.inFlight = &e
		case Fetch:
			require.Nil(w.t, w.fetching)
			w.fetching = &e
		case ReadLimit:
			w.todo = append(w.todo, func() { w.step(Resized{w.storeLimit}) })
		case Shortened:
			w.shortened = e
		case IDsForgotten:
			w.idsForgotten = e
		case MemoryLow:
			w.memoryLow = e
		case Leftovers:
			w.leftovers = e
		case Pauses:
			w.pauses = e
		case Failures:
			w.failures = e
		case Confirm:
			w.later(func() { w.step(Confirmed{}) })
		case Place:
			if ev, is := e.Event.(launchercore.Restored); is && ev.Task != nil {
				ev.Task.Role = "" // the slave is offered to one role
				if id := string(ev.Task.Task.ID); id == w.disallowed {
					defer w.step(Rejected{ID: id, Why: "its role is gone"})
					continue
				}
			}
			w.stepCore(e.Event)
		case CheckUnplaced:
			defer w.checkUnplaced(offer.TaskID(e.ID))
		case Persisted:
			w.persisted(e.Outcomes)
		case Revoke:
			w.revoked[e.Attempt] = true
		case Orphan:
			w.kill(e.Status.TaskID)
		case Ready:
			for _, st := range slices.Clone(w.unacked) {
				w.deliver(st)
			}
			w.stepCore(launchercore.Subscribed{EndsKept: true})
			for _, id := range slices.Sorted(maps.Keys(w.running)) {
				w.stepCore(launchercore.Updated{Status: offer.Status{TaskID: id, SlaveID: "s", State: offer.Running}})
			}
		case Authorize:
			w.later(func() {
				w.step(Authorized{e, shareOfRole(e.Task.Role), w.verdict.Headers, w.verdict.Err, w.verdict.Denied})
			})
		case CollectReports:
			if w.saved != nil { // other tests report by themselves
				w.later(func() { w.step(Reported{}) })
			}
		case Message:
			w.messages = append(w.messages, e)
			w.sayPage(e)
		case Signal:
			w.say("signal %s %d", e.At.Task, e.Signal.Number)
		case Jobless:
			w.say("jobless: %v", e.First)
		case Paced:
			w.say("paced: %t", e.Active)
		case CleanupFailed:
			w.say("clean-ups of %s failed: %v", e.Job, e.IDs)
		case PlainCleanup:
			w.hints = append(w.hints, e.Name)
		case Warn:
			w.say("warning: %s", e.Text)
		}
	}
}

func (w *world) checkUnplaced(id offer.TaskID) {
	_, waits := w.c.Explain(id)
	if waits && !slices.ContainsFunc(w.outcomes, func(o core.Outcome) bool { return o.Task == id }) {
		w.step(Unplaced{string(id)})
	}
}

func (w *world) stepCore(ev launchercore.Event) {
	for _, e := range w.c.Step(w.now, ev, nil) {
		switch e := e.(type) {
		case launchercore.Tell:
			w.outcomes = append(w.outcomes, e.Outcome)
		case launchercore.Accept:
			w.cpus -= len(e.Tasks)
			w.deferred = append(w.deferred, func() { w.launch(e.Tasks) })
		case launchercore.Kill:
			w.deferred = append(w.deferred, func() { w.kill(e.Task) })
		case launchercore.Reconcile:
			w.deferred = append(w.deferred, func() { w.reconcile(e.Tasks) })
		case launchercore.Refused:
			_, restored := ev.(launchercore.Restored)
			require.False(w.t, restored, e.Refusal)
		}
	}
}

func (w *world) launch(tasks []offer.Task) {
	for _, t := range tasks {
		if w.revoked[t.ID] {
			w.cpus++
			w.stepCore(launchercore.NotLaunched{Tasks: []offer.Task{t}})
			continue
		}
		require.NotContains(w.t, w.running, t.ID)
		w.running[t.ID] = t
		line := "launch " + string(t.ID)
		if attempt, _ := envelope.Split(t.Data); attempt != nil && !w.terse {
			line += " " + describeAttempt(attempt)
		}
		if t.MaxCompletion > 0 {
			line += fmt.Sprint(" limit=", t.MaxCompletion)
		}
		w.say("%s", line)
		if w.onLaunch != nil {
			w.onLaunch(t)
		}
	}
}

func describeAttempt(data []byte) string {
	a, _ := envelope.ParseAttempt(data)
	parts := []string{"job=" + a.Job}
	if len(a.Headers) > 0 {
		parts = append(parts, fmt.Sprint("headers=", a.Headers))
	}
	if len(a.Checkpoint) > 0 {
		parts = append(parts, "checkpoint="+string(a.Checkpoint))
	}
	for _, o := range slices.Concat(a.Children, a.After) {
		switch {
		case o.Restart:
			parts = append(parts, o.Key+":restart")
		case o.Pending:
			parts = append(parts, o.Key+":pending")
		case o.State != 0:
			parts = append(parts, fmt.Sprintf("%s:%v", o.Key, offer.State(o.State)))
		default:
			parts = append(parts, fmt.Sprintf("%s:%.40s", o.Key, o.Data))
		}
	}
	return strings.Join(append(parts, describeAnswers(&a)...), " ")
}

func (w *world) reconcile(refs []launchercore.Ref) {
	for _, ref := range refs {
		if _, runs := w.running[ref.Task]; !runs && w.c.Live(ref.Task) {
			w.stepCore(launchercore.Updated{Status: offer.Status{TaskID: ref.Task, State: offer.Gone, Reason: offer.ReasonReconciliation}})
		}
	}
}

func (w *world) kill(id offer.TaskID) {
	if _, runs := w.running[id]; runs && !w.silent {
		w.say("kill %s", id)
		w.report(id, offer.Killed, nil)
	}
}

// report sends a status of a running attempt.
func (w *world) report(id offer.TaskID, state offer.State, data []byte) {
	require.Contains(w.t, w.running, id)
	w.statuses++
	st := offer.Status{TaskID: id, SlaveID: "s", State: state, Data: data, UUID: offer.UUID{1, byte(w.statuses), byte(w.statuses >> 8)}}
	if state == offer.Failed {
		st.Message = "exited with status 1"
	}
	if r := envelope.ParseReport(data); r != nil && r.Kind == envelope.Unknown {
		st.Reason = offer.ReasonFunctionUnknown
	}
	if state.Terminal() {
		delete(w.running, id)
		w.cpus++
		w.unacked = append(w.unacked, st)
	}
	w.deliver(st)
}

func (w *world) deliver(st offer.Status) {
	w.stepCore(launchercore.Updated{Status: st})
	w.deferred = append(w.deferred, func() {
		w.unacked = slices.DeleteFunc(w.unacked, func(other offer.Status) bool { return other.UUID == st.UUID })
	})
}

func (w *world) finishCommit() {
	c := w.inFlight
	w.inFlight = nil
	if w.storeFull && slices.ContainsFunc(c.Changes, func(c keyvalue.Change) bool { return !c.Delete }) {
		w.wasFull = true
		w.step(Committed{Result: Full})
		return
	}
	if w.shortage != OK && c.Submits {
		w.step(Committed{Result: w.shortage})
		return
	}
	isUnknown := func(c keyvalue.Change) bool {
		return w.oldStore && c.If != keyvalue.Any || w.noPatches && keptprefix.IsPatch(uint64(c.If))
	}
	if slices.ContainsFunc(c.Changes, isUnknown) {
		w.conflicts++
		w.step(Committed{Result: Conflict})
		return
	}
	var before map[string][]byte
	if w.limit > 0 {
		before = maps.Clone(w.store)
	}
	limit := w.limit
	if c.Submits {
		limit -= limit / 16
	}
	if c.Submits && w.padded {
		limit = max(limit-c.Reserve*reservedBytes, 1)
	}
	if w.apply(c); limit > 0 && w.storedBytes() > limit {
		w.store = before
		w.step(Committed{Result: Full})
		return
	}
	w.step(Committed{Result: OK, Drawn: w.drawn})
}

func (w *world) storedBytes() (n int) {
	for key, value := range w.store {
		n += len(key) + len(value) + entryOverhead
	}
	return n
}

func (w *world) apply(c *Commit) {
	for _, change := range c.Changes {
		w.written += len(change.Value)
		if keptprefix.IsPatch(uint64(change.If)) {
			value, ok := keptprefix.Apply(w.store[change.Key], change.Value, uint64(change.If), kvtable.MaxCommit)
			require.True(w.t, ok, change.Key)
			change.Value = value
		} else if change.If != keyvalue.Any {
			prefix, ok := keptprefix.Of(w.store[change.Key], uint64(change.If))
			require.True(w.t, ok, change.Key)
			change.Value = slices.Concat(prefix, change.Value)
		}
		if w.store[change.Key] = change.Value; change.Delete {
			delete(w.store, change.Key)
		}
	}
}

// settle does everything that needs no time to pass.
func (w *world) settle() {
	for offered := false; ; {
		switch {
		case len(w.todo) > 0:
			f := w.todo[0]
			w.todo = w.todo[1:]
			f()
		case len(w.outcomes)+len(w.deferred) > 0 && w.q.TakesOutcomes(w.now):
			w.observe()
		case w.inFlight != nil && !w.slowStore:
			w.finishCommit()
		case w.fetching != nil && w.readFault != "slow":
			w.finishFetch()
		case !w.q.Deadline().After(w.now):
			w.step(Tick{})
		case !w.c.Deadline().IsZero() && !w.c.Deadline().After(w.now):
			w.stepCore(launchercore.Tick{})
		case !offered && w.cpus > 0:
			w.offer()
			offered = true
			continue
		default:
			return
		}
		offered = false
	}
}

// offer gives the placement core the free cpus.
func (w *world) offer() {
	w.statuses++
	w.stepCore(launchercore.Offered{Offers: []offer.Offer{{ID: offer.OfferID(fmt.Sprint(w.statuses)), SlaveID: "s", Hostname: "host",
		Role: "*", Build: cmp.Or(w.build, "0123456789ab"), Resources: resource.Must(fmt.Sprint("cpus:", w.cpus))}}})
}

func (w *world) pass(d time.Duration) {
	end := w.now.Add(d)
	for w.now.Before(end) {
		next := end
		for _, at := range []time.Time{w.q.Deadline(), w.c.Deadline()} {
			if at.After(w.now) && at.Before(next) {
				next = at
			}
		}
		w.now = next
		w.settle()
	}
}

// request sends a request, and returns it unless it is invalid.
func (w *world) request(a Action, specs []Spec, done func(Answer, error)) *Request {
	r := &Request{Action: a, Caller: done}
	if err := r.Prepare(specs, &w.cfg.Core, new(Preparer)); err != nil {
		done(Answer{}, err)
		return nil
	}
	w.step(Requested{[]*Request{r}})
	return r
}

func function(id, name, input string) core.Task {
	return core.Task{Task: offer.Task{ID: offer.TaskID(id), Name: name, Function: name, Data: []byte(input), Resources: resource.Must("cpus:1")}}
}

// suspension is the Data with which a function adds children, each named by its task's ID.
func suspension(t testing.TB, children ...core.Task) []byte {
	var batch []envelope.Child
	for _, c := range children {
		batch = append(batch, envelope.Child{Key: string(c.Task.ID), Task: sparse.Encode(&c)})
	}
	r := envelope.Report{Kind: envelope.Suspended}
	require.NoError(t, r.SetChildren(batch))
	return r.Encode()
}

func (w *world) check() {
	require.NoError(w.t, w.q.Check())
	require.NoError(w.t, w.c.Check())
}
