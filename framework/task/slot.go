package task

import (
	"runtime"
	"time"

	"github.com/meros-project/meros/framework/executor"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

const (
	// maxSharedStatus leaves a status with several results below the slave's limit.
	maxSharedStatus = 60 << 10
	// nextTurnTakes is about how long a slot's next call needs to arrive.
	nextTurnTakes = 100 * time.Millisecond
)

// A slot is a task that runs calls in turn; see package warmcall. The worker's lock guards it.
type slot struct {
	task    *offer.Task // without Data
	session *executor.Session
	opened  time.Time
	limit   time.Time     // when the slave kills it; zero means never
	timeout time.Duration // of each call; zero means none

	turn   warmcall.Turn // the latest
	call   *warmCall     // nil while it is idle
	ending bool          // it ends with its call

	// These fields are valid while it is idle.
	lastEnd   warmcall.Entry
	idleSince time.Time
	idleTimer *time.Timer
}

// sharedEnds are the ends of calls that wait for one status, which is that of the first one's slot.
type sharedEnds struct {
	list    []byte
	carrier *slot
}

// slotOf returns nil unless a task is a slot.
func slotOf(s *executor.Session, t *offer.Task) *slot {
	if !warmcall.IsSlot(t.ID) {
		return nil
	}
	x := &slot{task: new(*t), session: s, opened: time.Now(), limit: deadlineOf(t), turn: warmcall.Turn{Slot: t.ID, Number: 1}}
	x.task.Data = nil
	for _, l := range t.Labels {
		switch l.Key {
		case warmcall.FirstCallLabel:
			x.turn.Attempt = offer.TaskID(l.Value)
		case warmcall.TimeoutLabel:
			x.timeout, _ = time.ParseDuration(l.Value) // without it, the slot's own limit holds
		}
	}
	if x.turn.Attempt == "" { // an earlier release has let a job have such an ID
		return nil
	}
	return x
}

// deadline returns that of a call which begins now.
func (x *slot) deadline() time.Time {
	if x.timeout > 0 && x.hasTimeFor(0) {
		return time.Now().Add(x.timeout)
	}
	return x.limit
}

// hasTimeFor reports whether a call that begins after a delay gets its whole time.
func (x *slot) hasTimeFor(delay time.Duration) bool {
	return x.limit.IsZero() || x.timeout > 0 && time.Until(x.limit) >= delay+x.timeout
}

// takesCall reports whether a slot is still young, and has the time for a call that begins after a delay.
// No slot from before the slave's return does: the slave may have a new build, which the launcher learns
// only from its next grant. The launch of such a slot can still arrive after the return.
func (w *worker) takesCall(x *slot, delay time.Duration) bool {
	isYoung := time.Since(x.opened) < warmcall.MaxSlotAge
	mayBeOutdated := time.Since(w.rejoinedAt) < warmcall.MaxSlotAge
	return isYoung && !mayBeOutdated && x.hasTimeFor(delay)
}

// Rejoined implements executorhost.Rejoiner.
func (w *worker) Rejoined() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rejoinedAt = time.Now()
}

// takeOrders carries out a message with a list of entries. It may be late, or repeated.
func (w *worker) takeOrders(list []byte) {
	for e := range warmcall.Entries(list) {
		w.mu.Lock()
		if x := w.slots[e.Slot]; x != nil {
			w.takeOrder(x, &e)
		}
		w.mu.Unlock()
	}
}

func (w *worker) takeOrder(x *slot, e *warmcall.Entry) {
	isCall := e.Kind == warmcall.Run || e.Kind == warmcall.RunChecked
	switch {
	case x.call != nil && e.Kind == warmcall.Ask:
		x.call.reportLive(nil)
	case x.call != nil:
	case e.Kind == warmcall.Close && e.Number == x.turn.Number:
		x.lastEnd = warmcall.Entry{Kind: warmcall.Closed, Turn: x.turn}
		w.endIdle(x, offer.Finished)
	case !isCall || e.Number != x.turn.Number+1:
	case !w.takesCall(x, 0): // as when the message is late, or the process was frozen
		w.endIdle(x, offer.Finished)
	default:
		x.idleTimer.Stop()
		x.turn, x.lastEnd = e.Turn, warmcall.Entry{}
		w.start(x.session, x.task, x, e.Data, e.Kind == warmcall.RunChecked)
	}
}

// endTurn reports the end of a slot's call, and whether the caller has to send the shared ends soon. Only
// a success or a suspension leaves the slot open.
func (w *worker) endTurn(c *warmCall, result []byte, r *envelope.Report) (mustSend bool) {
	x, st := c.slot, statusOf(c.attempt.id, result, r)
	x.call = nil
	if x.ending || !w.takesCall(x, nextTurnTakes) || !endsWell(r) {
		w.sendAbout(x, st)
		return false
	}

	x.lastEnd = warmcall.Entry{Kind: warmcall.Succeeded, Turn: x.turn, Message: st.Message, Data: st.Data}
	if r != nil {
		x.lastEnd.Kind = warmcall.Suspended
	}
	w.beginIdling(x)
	if c.running { // another slot's status could overtake its checkpoints and local steps
		_ = x.session.Update(offer.Status{TaskID: x.task.ID, State: offer.Running, Data: x.lastEnd.Append(nil)})
		return false
	}

	if len(w.ends.list)+x.lastEnd.Size() > maxSharedStatus {
		w.sendSharedEnds()
	}
	isFirst := w.ends.carrier == nil
	if isFirst {
		w.ends.carrier = x
	}
	w.ends.list = x.lastEnd.Append(w.ends.list)
	return isFirst
}

// endsWell reports whether a call has succeeded, or is suspended without a fault.
func endsWell(r *envelope.Report) bool {
	return r == nil || r.Kind == envelope.Suspended && r.Fault == ""
}

func (w *worker) beginIdling(x *slot) {
	x.idleSince = time.Now()
	if x.idleTimer != nil {
		x.idleTimer.Reset(warmcall.SlotIdleLimit)
		return
	}
	x.idleTimer = time.AfterFunc(warmcall.SlotIdleLimit, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		isIdle := w.slots[x.task.ID] == x && x.call == nil
		if isIdle && time.Since(x.idleSince) >= warmcall.SlotIdleLimit {
			w.endIdle(x, offer.Finished)
		}
	})
}

// shareStatus lets other calls end, and then sends the shared ends. The lock is not held.
func (w *worker) shareStatus() {
	runtime.Gosched()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sendSharedEnds()
}

func (w *worker) sendSharedEnds() {
	if x := w.ends.carrier; x != nil {
		_ = x.session.Update(offer.Status{TaskID: x.task.ID, State: offer.Running, Data: w.ends.list})
		w.ends = sharedEnds{}
	}
}

// endIdle ends a slot without a call. Its last status repeats the last end, because it may overtake the
// status that carries that. It also tells the launcher that a later turn has not begun.
func (w *worker) endIdle(x *slot, state offer.State) {
	x.idleTimer.Stop()
	w.send(x, offer.Status{State: state, Data: x.lastEnd.Append(nil)})
}

// sendAbout sends the status of a slot's latest turn as the slot's own.
func (w *worker) sendAbout(x *slot, st offer.Status) {
	own := warmcall.Entry{Kind: warmcall.Own, Turn: x.turn, Data: st.Data}
	st.Data = own.Append(nil)
	w.send(x, st)
}

func (w *worker) send(x *slot, st offer.Status) {
	if st.State != offer.Running { // the slave would discard a later TASK_RUNNING
		w.sendSharedEnds()
	}
	if st.State.Terminal() {
		delete(w.slots, x.task.ID)
	}
	st.TaskID = x.task.ID
	_ = x.session.Update(st)
}

// stopSlot ends an idle slot. It returns the call of any other, with which that will end.
func (w *worker) stopSlot(x *slot) *warmCall {
	x.ending = true
	if x.call == nil {
		w.endIdle(x, offer.Killed)
	}
	return x.call
}
