package launcher

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/headroom"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// A queue is the state of the leading instance for one session: the records of the store, and a
// Launcher without a store that runs those whose dependencies have finished.
type queue struct {
	*durable
	ctx      context.Context // of the handlers
	launcher *Launcher
	ready    bool // the records are loaded
	closed   bool

	jobs    map[string]*job
	members map[string]*job // the groups that have not ended, by the IDs of their members
	open    int             // tasks that have not ended
	seq     uint64

	journal
	hold     hold
	peers    map[framework.Instance]*peer
	replying bool // a timer will send the peers' replies
}

// A job is a task or a group, from its submission until its record is deleted.
type job struct {
	record
	id    string
	spec  spec // zero once the end is stored
	state offer.State

	blockers   int    // dependencies that have not ended
	dependents []*job // that were waiting when they were submitted
	released   bool   // the launcher has it
	waiters    []*call

	stored   bool   // some version of the record is in the store
	settled  bool   // the final version is
	queued   uint64 // its position in the journal, until it is being written; else 0
	commit   uint64
	bytes    int // of the stored final version
	deleting bool
	refused  error // the store had no room for it
}

func newQueue(ctx context.Context, d *durable) (*queue, error) {
	q := &queue{durable: d, ctx: ctx, jobs: map[string]*job{}, members: map[string]*job{}, peers: map[framework.Instance]*peer{}}
	cfg := d.l.cfg
	cfg.Paused, cfg.Store, cfg.OnOutcome, cfg.OnOutcomes, cfg.Load = false, nil, nil, q.onOutcomes, q.load
	cfg.Core.KillStrangers = false // see queue.stranger
	cfg.Core.RetryUnstarted = true
	l, err := New(cfg)
	if err != nil {
		return nil, err
	}
	l.takeover.wantResults, l.takeover.awaited = true, map[offer.TaskID]func(){}
	q.launcher = l
	return q, nil
}

func (q *queue) now() int64 { return q.session.Now().UnixNano() }

func (q *queue) load(_ *Launcher, s *framework.Session, done func(error)) {
	st := q.l.cfg.Store
	store.Bind(st, s)
	st.List(headroom.Prefix, func(padding []store.Entry, first error) {
		st.List(keyPrefix, func(entries []store.Entry, err error) {
			if err = cmp.Or(first, err); errors.Is(err, store.ErrBusy) {
				s.After(retryCommit, func(context.Context, *framework.Session) error { q.load(nil, s, done); return nil })
				return
			}
			q.mu.Lock()
			defer q.unlock()
			if err == nil && !q.closed {
				q.reserve = headroom.New(st, padding)
				err = q.restore(entries, done)
			}
			if err != nil {
				err = sessionError("load the stored tasks", err)
			}
			if q.hold.loaded == nil {
				done(err)
			}
		})
	})
}

// restore continues where the stored records left off, and then serves the calls that have waited.
// If that begins a hold, loaded is called at its end.
func (q *queue) restore(entries []store.Entry, loaded func(error)) error {
	var open []*job
	for _, e := range entries {
		id, is := strings.CutPrefix(e.Key, jobPrefix)
		j := &job{id: id, stored: true, state: offer.Staging}
		var err error
		switch {
		case is:
			j.record, j.spec, err = decodeRecord(id, e.Value)
		case e.Key == expiredKey:
			q.expired, err = strconv.ParseInt(string(e.Value), 10, 64)
		case e.Key == leadershipKey:
			err = json.Unmarshal(e.Value, &q.hold.stored)
		}
		if err != nil {
			return fmt.Errorf("entry %.80q is damaged (%w): restore the store from a backup, or delete the entry to give that task up", e.Key, err)
		}
		if !is {
			continue
		}
		q.jobs[id], q.seq = j, max(q.seq, j.Seq)
		if j.Ended == 0 {
			open = append(open, j)
		} else {
			j.settled, j.bytes = true, len(e.Key)+len(e.Value)
			q.retain(j)
		}
	}
	slices.SortStableFunc(q.finished, func(a, b *job) int { return cmp.Compare(a.Ended, b.Ended) })
	slices.SortStableFunc(open, func(a, b *job) int { return cmp.Compare(a.Seq, b.Seq) })
	q.ready = true
	q.beginHold(loaded)
	for _, j := range open {
		q.start(j)
	}
	q.l.log.Info("loaded the stored tasks", "unfinished", len(open), "finished", len(q.finished))
	for _, c := range q.pending() {
		q.stamp(c)
		q.serve(c)
	}
	q.sweep()
	return nil
}

// serve carries out a call. The caller flushes the journal.
func (q *queue) serve(c *call) {
	c.waitsFor = nil
	if err := q.admit(c); err != nil {
		q.refuse(c, err)
		return
	}
	id := cmp.Or(c.Wait, c.Lookup, c.Cancel, c.Forget)
	j := q.jobs[id]
	switch {
	case c.Resume:
		q.resume(c)
	case id == "", j == nil && c.Forget != "":
		q.whenStored(c)
	case j == nil:
		q.refuse(c, q.unknown(id))
	case j.refused != nil:
		q.refuse(c, j.refused)
	case c.Cancel != "":
		q.cancel(j, c.Policy)
		q.whenStored(c)
	case c.Forget != "" && !j.settled:
		q.refuse(c, invalid("forget task %q: it has not ended; cancel it and wait for it first", id))
	case c.Forget != "":
		q.forget(j, c)
	case j.settled:
		q.answer(c, j.result(id), nil)
	case c.Wait != "":
		c.waitsFor, j.waiters = j, append(j.waiters, c)
	default:
		q.answer(c, Result{ID: id, State: j.state, Attempts: j.Attempts, Submitted: time.Unix(0, j.Submitted)}, nil)
	}
}

// refuse answers with an error. An instance that was replaced without knowing it has old records,
// so it first confirms that it leads. If it does not, the call goes to the next leader.
func (q *queue) refuse(c *call, refusal error) {
	store.Confirm(q.l.cfg.Store, func(err error) {
		q.mu.Lock()
		defer q.unlock()
		switch {
		case q.closed:
		case err == nil:
			q.answer(c, Result{}, refusal)
		case errors.Is(err, store.ErrBusy):
			q.after(retryCommit, func() { q.refuse(c, refusal) })
		default:
			q.fail("confirm the leadership", err)
		}
	})
}

func (q *queue) unknown(id string) error {
	if g := q.members[id]; g != nil {
		return fmt.Errorf("launcher: id %q: %w: it is a member of group %q, so use that ID", id, ErrUnknownTask, g.id)
	}
	return fmt.Errorf("launcher: id %q: %w: submit it first; if it has ended, its record has expired (Config.KeepFor, KeepCount, KeepBytes)",
		id, ErrUnknownTask)
}

// admit adds the call's new tasks and groups, all or none.
func (q *queue) admit(c *call) error {
	var fresh []*item
	tasks := 0
	for i := range c.items {
		it := &c.items[i]
		if j := q.jobs[it.id()]; j != nil {
			if j.refused != nil {
				return j.refused
			}
			if !bytes.Equal(j.Hash, it.hash) {
				return reused(j.id)
			}
			continue
		}
		if err := q.check(c, it, fresh); err != nil {
			return err
		}
		fresh, tasks = append(fresh, it), tasks+it.size()
	}
	if tasks > 0 && q.open+tasks > q.maxTasks() {
		return offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("launcher: %d tasks have not ended, and %d more exceed Config.Core.MaxTasks %d: "+
			"wait for some to end, or raise the limit", q.open, tasks, q.maxTasks()))
	}
	for i, it := range fresh {
		q.seq++
		j := &job{id: it.id(), spec: it.spec, state: offer.Staging,
			record: record{Hash: it.hash, Seq: q.seq, Submitted: q.now(), Spec: it.raw, Group: it.Group != nil}}
		q.jobs[j.id] = j
		q.writeNew(j, i < len(fresh)-1)
		// It need not be stored to be placed: no attempt is launched before it is stored, too.
		q.start(j)
	}
	return nil
}

func reused(id string) error {
	return fmt.Errorf("launcher: id %q: %w: submit exactly the same task, or choose a new ID", id, ErrIDReused)
}

// check decides whether a new item may be added behind those of its call that come before it.
func (q *queue) check(c *call, it *item, before []*item) error {
	switch {
	case q.full:
		return errFull
	case c.age > 0 && q.expired > q.now()-int64(c.age):
		return fmt.Errorf("launcher: id %q: %w: the request was interrupted for %v and newer records have expired; raise Config.KeepCount, "+
			"KeepBytes or KeepFor", it.id(), ErrOutcomeUnknown, c.age.Round(time.Millisecond))
	}
	for _, id := range it.ids() {
		if q.members[id] != nil || q.jobs[id] != nil {
			return reused(id)
		}
	}
	for _, id := range it.after() {
		switch dep := q.jobs[id]; {
		case dep != nil && dep.refused != nil:
			return dep.refused
		case dep == nil && !slices.ContainsFunc(before, func(other *item) bool { return other.id() == id }):
			return fmt.Errorf("%w; task %q names it in After", q.unknown(id), it.id())
		}
	}
	return nil
}

// start takes on a job that has not ended: it waits for its dependencies, runs, or is dropped.
func (q *queue) start(j *job) {
	q.open += j.spec.size()
	for _, id := range j.spec.ids()[1:] {
		q.members[id] = j
	}
	var failed *job
	for _, id := range j.spec.after() {
		switch dep := q.jobs[id]; {
		case dep == nil || dep.Seq > j.Seq: // it has finished and expired: a failed one outlives its dependents' ends
		case !dep.settled:
			j.blockers++
			dep.dependents = append(dep.dependents, j)
		case dep.result(id).State != offer.Finished:
			failed = dep
			dep.dependents = append(dep.dependents, j)
		}
	}
	switch q.adopt(j); {
	case failed != nil:
		q.drop(j, failed)
	case j.blockers == 0, len(j.At) > 0: // after a restore, a job may run whose dependencies run again
		q.release(j)
	}
}

func (q *queue) drop(j, failed *job) {
	const prefix = "not started because of a dependency: "
	r := failed.result(failed.id)
	why := fmt.Sprintf("%s%.500s", prefix, r.Err())
	if _, cause, dropped := strings.Cut(r.Message, prefix); dropped && r.Attempts == 0 {
		why = prefix + cause // name the task that really failed
	}
	q.endUnlaunched(j, offer.Dropped, why)
}

// release hands a job to the launcher, with whatever its record says of earlier attempts.
func (q *queue) release(j *job) {
	if q.hold.loaded != nil {
		return
	}
	ev := core.Restored{Task: j.spec.Task, Group: j.spec.Group, Attempts: j.Attempts, Failures: j.Failures, Losses: j.Losses, At: j.At,
		Unsure: q.unsure()}
	if j.NotBefore != 0 {
		ev.NotBefore = time.Unix(0, j.NotBefore)
	}
	if err := q.launcher.ask(ev); err != nil { // a stored task that this Config does not allow
		q.endUnlaunched(j, offer.Error, validText(err.Error()))
		return
	}
	j.released = true
	if j.Cancelled {
		q.l.note("kill", q.launcher.ask(core.Killed{ID: j.id, Policy: j.Policy, Release: true}))
	}
	for i := 0; i < len(j.At) && i < len(j.Ends); i++ { // members whose end was acknowledged
		if j.Ends[i].State != "" {
			st := j.Ends[i].status()
			st.TaskID = j.At[i].Task
			q.l.note("restore", q.launcher.ask(core.Updated{Status: st}))
		}
	}
}

func (q *queue) cancel(j *job, policy *offer.KillPolicy) {
	switch {
	case j.Ended != 0:
	case !j.released:
		q.endUnlaunched(j, offer.Killed, "cancelled while it waited for its dependencies, or for the launcher to resume")
	default:
		j.Cancelled, j.Policy = true, cmp.Or(policy, j.Policy)
		q.write(j)
		_ = q.launcher.ask(core.Killed{ID: j.id, Policy: policy, Release: true}) // it is unknown there if its Ended is on the way
	}
}

func (q *queue) endUnlaunched(j *job, state offer.State, why string) {
	j.Ends = make([]end, j.spec.size())
	for i := range j.Ends {
		j.setEnd(i, end{State: state.String(), Message: why})
	}
	q.finish(j)
}

func (j *job) setEnd(i int, e end) {
	if j.Ends == nil {
		j.Ends = make([]end, j.spec.size())
	}
	if j.Group {
		e.Member = j.spec.member(i).Task.ID
		if n, share := len(e.Data)+len(e.Message), maxGroupResults/len(j.Ends); n > share {
			e.Data, e.Message = nil, fmt.Sprintf("the result has %d bytes and was not kept (allowed in this group: %d)", n, share)
		}
	}
	j.Ends[i] = e
}

// finish makes the job's result final. Nobody learns of it before it is stored.
func (q *queue) finish(j *job) {
	j.record = record{Hash: j.Hash, Seq: j.Seq, Submitted: j.Submitted, Attempts: j.Attempts, Group: j.Group, Ends: j.Ends, Ended: max(q.now(), 1)}
	q.write(j)
}

// leave takes a job out of those that have not ended.
func (q *queue) leave(j *job) {
	q.open -= j.spec.size()
	for _, id := range j.spec.ids()[1:] {
		delete(q.members, id)
	}
	j.spec = spec{}
}

// settle follows the commit of a job's result.
func (q *queue) settle(j *job) {
	j.settled = true
	q.leave(j)
	q.retain(j)
	result := j.result(j.id)
	q.answerWaiters(j, result, nil)
	for _, next := range j.dependents {
		switch next.blockers--; {
		case next.Ended != 0 || next.refused != nil || next.released:
		case result.State != offer.Finished:
			q.drop(next, j)
		case next.blockers == 0:
			q.release(next)
		}
	}
	if result.State == offer.Finished {
		j.dependents = nil
	}
}

func (q *queue) answerWaiters(j *job, r Result, err error) {
	waiters := j.waiters
	j.waiters = nil
	for _, c := range waiters {
		q.answer(c, r, err)
	}
}

// onOutcomes passes outcomes to the user's callback first, so that it sees each at least once.
func (q *queue) onOutcomes(_ *Launcher, outcomes []Outcome, done func(error)) {
	persist := func(err error) {
		if err != nil {
			done(err)
			return
		}
		q.persist(outcomes, done)
	}
	cfg := &q.l.cfg
	if cfg.OnOutcomes != nil {
		cfg.OnOutcomes(q.l, slices.Clone(outcomes), once(persist))
		return
	}
	var err error
	for i := 0; cfg.OnOutcome != nil && i < len(outcomes) && err == nil; i++ {
		err = cfg.OnOutcome(q.ctx, q.l, outcomes[i])
	}
	persist(err)
}

// persist calls done when the outcomes are stored. The launcher launches and acknowledges only then.
func (q *queue) persist(outcomes []Outcome, done func(error)) {
	q.mu.Lock()
	defer q.unlock()
	if q.closed {
		return
	}
	changed := false
	for i := range outcomes {
		o := &outcomes[i]
		if o.Kind == Stranger {
			if o.Placed.Task == "" { // the launcher sees to those that it has replaced itself
				q.stranger(o.Status)
			}
		} else if j := q.jobs[cmp.Or(o.Group, string(o.Task))]; j != nil && j.released && j.Ended == 0 {
			changed = q.apply(j, o) || changed
		}
	}
	if !changed {
		done(nil)
		return
	}
	q.barriers = append(q.barriers, barrier{position: q.urgent, done: done})
	q.flush()
}

// apply enters an outcome in the job's record, and reports whether that has to be stored.
func (q *queue) apply(j *job, o *Outcome) bool {
	i, last := 0, j.spec.size()-1
	for i < last && j.spec.member(i).Task.ID != o.Task {
		i++
	}
	if j.refused != nil {
		if o.Kind == Launching {
			q.launcher.revoke(o.Placed.Task)
		}
		if o.Kind == Ended && i == last {
			q.remove(j)
		}
		return false
	}
	j.Attempts, j.Failures, j.Losses = max(j.Attempts, o.Placed.Attempt), o.Failures, o.Losses
	switch o.Kind {
	case Launching, Returned:
		if j.At == nil {
			j.At = make([]Placed, last+1)
		}
		j.At[i], j.NotBefore = storedPlace(o.Placed, j.spec.member(i)), 0
	case Changed:
		if o.Status.State == offer.Running {
			j.state = offer.Running
		}
		if !o.Status.State.Terminal() {
			return false
		}
		j.setEnd(i, endOf(o))
	case Retrying, Replacing:
		j.At, j.Ends, j.state = nil, nil, offer.Staging
		if !o.Again.IsZero() {
			j.NotBefore = o.Again.UnixNano()
		}
	case Ended:
		if j.setEnd(i, endOf(o)); i == last { // the members of a group end together, in order
			q.finish(j)
		}
	}
	q.write(j)
	return true
}

// storedPlace is what adoption needs of a place. Only constraints read more than the slave.
func storedPlace(at Placed, t *Task) Placed {
	out := Placed{Task: at.Task, Attempt: at.Attempt, Slave: at.Slave, Hostname: validText(at.Hostname),
		Launched: at.Launched.UTC().Truncate(time.Millisecond)}
	if len(t.Constraints) > 0 {
		out.Domain = offer.Domain{Region: validText(at.Domain.Region), Zone: validText(at.Domain.Zone)}
		for _, a := range at.Attributes {
			if slices.ContainsFunc(t.Constraints, func(c Constraint) bool { return c.Field == a.Name }) {
				a.Text = validText(a.Text)
				out.Attributes = append(out.Attributes, a)
			}
		}
	}
	return out
}
