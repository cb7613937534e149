package frameworkcore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// reconciliation is the state of the session's task reconciliation. A round asks for each tracked
// task by ID until all are answered (explicit), and then for all tasks that the master knows
// (implicit). Rounds repeat at Config.ReconcileInterval. Between them, single tasks are reconciled
// when their state is in doubt.
type reconciliation struct {
	at       time.Time             // when the next request is sent; zero means never
	waiting  map[offer.TaskID]bool // unanswered tasks; nil while idle
	backoff  time.Duration
	answered int       // tasks answered since the timer was last set
	implicit bool      // an implicit request follows once waiting is empty
	next     time.Time // when the next round begins; zero during a round

	postponed int // how often in a row the next request was put off
}

// maxPostponed lets a session that is always busy reconcile all the same.
const maxPostponed = 120

// beginReconcile starts a round. With onlyTracked, a session that tracks no task asks for nothing: its
// framework is new, or the request for a mark will report every task.
func (c *Core) beginReconcile(onlyTracked bool) {
	r := &c.reconcile
	r.waiting = make(map[offer.TaskID]bool, len(c.tasks))
	for id, t := range c.tasks {
		t.recheck = t.endPending()
		if !t.recheck {
			r.waiting[id] = true
		}
	}
	r.backoff, r.implicit, r.next = c.cfg.ReconcileBackoff, true, zeroTime
	switch {
	case len(r.waiting) > 0:
		c.reconcileWaiting()
	case onlyTracked:
		c.endRound()
	default:
		c.reconcileImplicitly()
	}
}

// reconcileWaiting asks for the unanswered tasks, and plans the retry.
func (c *Core) reconcileWaiting() {
	r := &c.reconcile
	refs := make([]message.TaskRef, 0, len(r.waiting))
	for id := range r.waiting { // in any order: they are sorted next
		if t := c.tasks[id]; t != nil {
			refs = append(refs, message.TaskRef{Framework: c.framework.ID, Task: id, Slave: t.slave, Lease: t.lease})
		}
	}
	slices.SortFunc(refs, func(a, b message.TaskRef) int { return cmp.Compare(a.Task, b.Task) })
	for part := range slices.Chunk(refs, c.cfg.ReconcileBatch) {
		c.send(&message.Reconcile{Tasks: part})
	}
	r.at, r.answered = c.now.Add(c.jitter(2*r.backoff)), 0
	r.backoff = min(r.backoff*2, c.cfg.ReconcileBackoffMax)
}

// reconcileImplicitly asks for every task that the master knows, which ends the round.
func (c *Core) reconcileImplicitly() {
	c.send(&message.Reconcile{})
	c.endRound()
}

func (c *Core) endRound() {
	r := &c.reconcile
	r.waiting, r.implicit, r.next = nil, false, c.now.Add(c.cfg.ReconcileInterval)
	r.at = r.next
}

// reconcileMatching asks for the matching tasks after a short delay, in which an update in flight
// may answer for them.
func (c *Core) reconcileMatching(which func(id offer.TaskID, t *trackedTask) bool) {
	if !c.subscribed {
		return
	}
	for id, t := range c.tasks { // in any order: the result is a set
		if !which(id, t) {
			continue
		}
		t.recheck = t.endPending()
		if !t.recheck {
			c.reconcileSoon(id)
		}
	}
}

func (c *Core) reconcileSoon(id offer.TaskID) {
	r := &c.reconcile
	if r.waiting == nil {
		r.waiting = map[offer.TaskID]bool{}
	}
	r.waiting[id] = true
	r.backoff = c.cfg.ReconcileBackoff
	if later := c.now.Add(r.backoff); r.at.IsZero() || r.at.After(later) {
		r.at = later
	}
}

// handleSlaveLost reconciles the tasks of a lost slave that the leader may not report, because it
// never saw them there: unreachable tasks, and tasks that it left unanswered while the slave could
// return. It also reconciles tasks whose terminal status the handler refused, because the slave
// will not resend it.
func (c *Core) handleSlaveLost(id offer.SlaveID) {
	c.reconcileMatching(func(task offer.TaskID, t *trackedTask) bool {
		return t.slave == id && (t.ended || t.state == offer.Unreachable || c.reconcile.waiting[task])
	})
}

// retryReconcile runs when the reconciliation timer fires.
func (c *Core) retryReconcile() {
	r := &c.reconcile
	r.at = zeroTime
	if !c.subscribed {
		return
	}
	if r.waiting == nil || due(r.next, c.now) {
		c.beginReconcile(false)
		return
	}
	if r.answered >= c.cfg.ReconcileBatch { // the master is still answering: asking again would double its work
		r.at, r.answered = c.now.Add(r.backoff), 0
		return
	}
	if c.tooBusyToReconcile() && r.postponed < maxPostponed {
		r.postponed++
		r.at = c.now.Add(c.cfg.ReconcileBackoff)
		return
	}
	r.postponed = 0
	for id := range r.waiting { // tasks that ended meanwhile need no answer
		if t := c.tasks[id]; t == nil || t.endPending() {
			delete(r.waiting, id)
		}
	}
	if len(r.waiting) == 0 {
		c.finishExplicit()
		return
	}
	if r.backoff > c.cfg.ReconcileBackoff { // not the first time
		c.logEvent("reconciliation unanswered", "", offer.ReasonReconciliation, fmt.Sprintf("%d tasks", len(r.waiting)))
	}
	c.reconcileWaiting()
}

// tooBusyToReconcile reports whether the answers would probably be put off or refused again. A
// scheduler refuses statuses while it loads its store, and each page of that list would wait behind
// another round of them.
func (c *Core) tooBusyToReconcile() bool {
	read, reading := c.store.sent.(*message.ReadStore)
	listing := reading && !read.One
	many := len(c.reconcile.waiting) > c.cfg.ReconcileBatch
	behind := c.deliveries.queue.len() > c.cfg.MaxQueued/2
	return behind || listing && many
}

// markReconciled records that a status of the task has arrived.
func (c *Core) markReconciled(id offer.TaskID) {
	r := &c.reconcile
	if !r.waiting[id] {
		return
	}
	delete(r.waiting, id)
	r.answered++
	if len(r.waiting) == 0 {
		c.finishExplicit()
	}
}

func (c *Core) finishExplicit() {
	r := &c.reconcile
	r.answered = 0
	if r.implicit {
		c.reconcileImplicitly()
		return
	}
	r.waiting, r.at = nil, r.next
}
