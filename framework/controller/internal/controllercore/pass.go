package controllercore

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

const (
	// An object gets passBurst passes at once, and then one in each passInterval.
	passInterval = 100 * time.Millisecond
	passBurst    = 20
	// The delay after a failed pass doubles from firstBackoff to maxBackoff.
	firstBackoff = time.Second
	maxBackoff   = time.Minute
	// standInPause lets an update go on without stand-ins, after one may have been refused.
	standInPause = 10 * time.Minute
)

// Input is all that a pass sees.
type Input struct {
	Record
	Metadata
	Values  []kindapi.Value
	Events  []kindapi.PendingEvent
	Name    string
	Error   string
	Tasks   []Task
	Volumes []string
	Slaves  []offer.ListedSlave
	// Histories has an element for each of Tasks.
	Histories []History
	Restored  time.Time
	Limit     TaskLimit
	// SlavesRefused is the reason if the master has refused to list the slaves.
	SlavesRefused string
	// NoStandIns means that a recent pass with a Start.StandIn was not authorized.
	NoStandIns bool
	// Moves are those of the last Result. A pass must not change them.
	Moves map[string]Move
	// Now is set by the shell, because the core's time does not follow a clock that is set back.
	Now time.Time
}

// Result is all that a pass has done. With Err, only SawSlaves counts.
type Result struct {
	Err       string
	SawSlaves bool
	// Stalled means that there is no result, because a callback is blocked. Block is set if it is this pass.
	Stalled bool
	Block   *Block
	// Taken has the indexes of the Events that it consumes.
	Taken []int
	// Spec is nil unless it was migrated.
	Spec, Status json.RawMessage
	// Starts have keys without a record. Stops and Wipes are keys that are not stopped, or wiped, yet.
	Starts       []Start
	Stops, Wipes []string
	// Kept are those of Stops whose records stay.
	Kept []string
	// Freed are those of Stops whose room no later task needs.
	Freed []string
	// Successors are what later passes will start under keys of Stops. They are only checked.
	Successors []Start
	// WaitsOnLoss says, by key, whether a task that the pass has named with its revision awaits lost data.
	WaitsOnLoss map[string]bool
	Protect     *int
	// Sets are the minimums of the named sets of replicas that it has declared.
	Sets     []offer.Budget
	Problems []offer.Problem
	// Replacing means that a set counts on new copies in order to stop others; see liveness.
	Replacing bool
	// Moves are what the next pass is to know about evening out each set, by the set's name.
	Moves map[string]Move
	// WakeAfter is the time until the next pass; zero for none.
	WakeAfter time.Duration
	// DeleteAfter is nil unless the pass has asked for the object's deletion.
	DeleteAfter *time.Duration
	// Finalized is set when Finalize is done.
	Finalized bool
	// Unnamed has the keys of the tasks that the pass has not asked for.
	Unnamed []string
	// Partial means that it has only some of the pass's edits, and no status; see Result.Part.
	Partial bool

	belowBudget []string // see object.brokenBudgets
}

// A Move is the state of evening out a set of replicas. It is not stored: to the next leader a spare copy
// is a surplus one, which it stops before it begins anew.
type Move struct {
	Spare     string    // the key of the copy that is started for it; empty between attempts
	Targets   string    // a digest of the groups that the attempts were for
	Attempts  int       // since the last success, or change of Targets
	NotBefore time.Time // of the next attempt
}

type passState struct {
	due      bool      // something has changed since its last pass
	wake     *timer    // of Pass.Wake
	delay    *timer    // of its backoff or its rate limit
	refilled time.Time // when it has passBurst passes again
	unnamed  []*task   // by its last successful pass, and tied to slaves

	deleteAfter *time.Duration  // of its last successful pass
	problems    []offer.Problem // likewise

	err          string  // of the last pass
	denied       *Caller // the sender whose rights are the cause of err, if any
	failingSince time.Time
	backoff      time.Duration

	pending      *Result // waits for Authorized
	pendingToken uint64
	authorized   bool // pending may be committed, within share
	share        *Share

	noStandInsUntil time.Time
	moves           map[string]Move
}

type slaveList struct {
	SlavesListed
	asked, known bool
	watchers     ordered.Map[string, *object]
}

// markChanged has a pass and the watchers see an object's new spec or tasks.
func (c *Core) markChanged(o *object) {
	c.schedulePass(o)
	c.publish(o)
}

func (c *Core) schedulePass(o *object) {
	o.due = true
	c.enqueue(o)
}

func (c *Core) mayPass(o *object) bool {
	due := o.due && o.Generation > 0 && o.delay == nil
	settled := o.pending == nil && o.unsaved.Len() == 0 && !c.held
	frozen := o.frozen != "" && !o.Forced
	blocked := !o.Finalized && (c.stalled || c.marked(o))
	return due && settled && !frozen && !blocked
}

func (c *Core) runPass(o *object) {
	debt := max(o.refilled.Sub(c.now), 0) + passInterval
	if wait := debt - passBurst*passInterval; wait > 0 {
		c.setTimer(&o.delay, wait, func() { c.enqueue(o) })
		return
	}
	o.due, o.refilled = false, c.now.Add(debt)
	c.stopTimer(&o.wake)
	c.slaves.watchers.Delete(o.name)
	if o.Finalized {
		c.setReplacing(o, false)
		c.dismantle(o)
		return
	}
	c.counters.Passes++
	r := c.cfg.Pass(c.input(o))
	if r.Stalled {
		c.stall(o, r.Block)
		return
	}
	r.belowBudget = o.brokenBudgets(&r)
	c.setReplacing(o, r.Replacing)
	if r.SawSlaves && !c.watchSlaves(o) {
		return
	}
	if r.Err == "" { // even if it is refused later, so that a move which is not authorized pauses
		o.moves = r.Moves
	}
	switch callers := o.callers(); {
	case r.Err != "":
		c.failPass(o, r.Err)
	case c.forgetDeparted(o, r.Unnamed):
		c.schedulePass(o)
	case len(r.Starts)+len(r.Successors) > 0 && len(callers)+len(o.meta.Senders) > 0:
		c.tokens++
		o.pending, o.pendingToken = &r, c.tokens
		c.effect(Authorize{c.tokens, o.name, callers, o.meta.Senders, slices.Concat(r.Starts, r.Successors), o.Access})
	default:
		c.commitPass(o, &r, nil)
	}
}

// callers returns those whose rights bound an object's tasks. Without its editor, a tenant who may
// change an operator's object would get the operator's rights.
func (o *object) callers() (list []Caller) {
	for _, caller := range [...]Caller{o.Owner, o.Editor} {
		if caller.Remote {
			list = append(list, caller)
		}
	}
	return list
}

func (c *Core) handleAuthorized(ev Authorized) {
	o, _ := c.objects.Get(ev.Name)
	if o == nil || o.pending == nil || o.pendingToken != ev.Token {
		return
	}
	if ev.Err != "" {
		if slices.ContainsFunc(o.pending.Starts, func(s Start) bool { return s.StandIn }) {
			o.noStandInsUntil = c.now.Add(standInPause)
		}
		o.pending = nil
		c.failPass(o, ev.Err)
		o.denied = ev.Denied
		return
	}
	starts := len(o.pending.Starts)
	o.pending.Starts, o.pending.Successors = ev.Starts[:starts], ev.Starts[starts:]
	o.share, o.authorized = ev.Share, true
	c.enqueue(o)
}

func (c *Core) commitPending(o *object) {
	r := o.pending
	o.pending, o.authorized = nil, false
	c.commitPass(o, r, o.share)
}

// discardPending drops a pass that has seen a spec which is about to change.
func (c *Core) discardPending(o *object) {
	if o.pending != nil {
		o.pending, o.authorized, o.due = nil, false, true
	}
}

func (c *Core) failPass(o *object, why string) {
	c.counters.FailedPasses++
	o.denied = nil
	if o.err == "" {
		o.failingSince = c.now
	}
	if why = clip(why, maxErrorBytes); why != o.err {
		o.err = why
		c.effect(Warn{o.name, why})
		c.publish(o)
	}
	o.backoff = min(max(2*o.backoff, firstBackoff), maxBackoff)
	c.setTimer(&o.delay, o.backoff, func() { c.schedulePass(o) })
}

func (c *Core) resetBackoff(o *object) {
	if o.err != "" {
		o.err, o.backoff = "", 0
		o.denied = nil
		c.stopTimer(&o.delay)
		c.publish(o)
	}
}

// watchSlaves reports whether a pass has seen a true list of slaves. If not, the pass is discarded:
// it might stop every task.
func (c *Core) watchSlaves(o *object) bool {
	s := &c.slaves
	s.watchers.Set(o.name, o)
	if !s.asked {
		s.asked = true
		c.effect(WatchSlaves{})
	}
	if s.Err != "" {
		c.failPass(o, "Slaves: "+s.Err)
	}
	return s.known
}

func (c *Core) handleSlaves(ev SlavesListed) {
	c.slaves.SlavesListed, c.slaves.known = ev, ev.Err == ""
	if slices.ContainsFunc(ev.Slaves, func(s offer.ListedSlave) bool { return s.Unreachable }) {
		c.checkSlavesLater()
	}
	for _, o := range c.slaves.watchers.Values() {
		c.schedulePass(o)
	}
}

// dismantle takes the place of a pass once Finalize is done. It stops and wipes the tasks, and
// removes the object after the last.
func (c *Core) dismantle(o *object) {
	r, size := Result{Status: o.Status, Finalized: true}, 0
	if o.Protect != nil {
		r.Protect = new(0)
	}
	for _, b := range o.Sets {
		r.Sets = append(r.Sets, offer.Budget{Name: b.Name})
	}
	for _, t := range o.tasks.Values() {
		if !t.Wipe && len(r.Wipes) < MaxEdits && size < partBytes {
			size += len(entry("", &t.taskRecord).Value)
			r.Stops, r.Wipes = append(r.Stops, t.key), append(r.Wipes, t.key)
		}
		c.settle(o, t)
	}
	protected := slices.ContainsFunc(o.minimums(), func(b offer.Budget) bool { return b.MinRunning > 0 })
	if o.tasks.Len() > 0 || protected {
		c.commitPass(o, &r, nil)
		return
	}
	for _, key := range o.damaged {
		c.save(o, key, nil)
	}
	o.damaged = nil
	c.dropLoss(o)
	if o.unsaved.Len() > 0 {
		o.due = true
		return
	}
	c.commit(o, o.removalChanges(), false, func(err *offer.Refusal) {
		if err != nil {
			c.failPass(o, fmt.Sprint("store the deletion: ", err.Message))
			return
		}
		o.Record, o.passState, o.frozen = Record{}, passState{}, ""
		o.attachments = attachments{}
		o.availability = availability{}
		for id, slave, ok := o.spared.PopMin(); ok; id, slave, ok = o.spared.PopMin() {
			c.effect(KillUnknown{id, slave})
		}
		c.publish(o)
	})
}
