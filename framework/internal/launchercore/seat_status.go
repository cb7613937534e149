package launchercore

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// The statuses of a slot are translated into those of its attempts, which then take the usual path.

// TaskOf returns the ID under which masters and slaves know an attempt. Asked about the attempt of a
// call in a slot, a master would say that it never ran.
func TaskOf(at *core.Placed) offer.TaskID { return cmp.Or(at.Slot, at.Task) }

// TurnOf returns the turn of an attempt in a slot.
func TurnOf(at *core.Placed) warmcall.Turn {
	return warmcall.Turn{Slot: at.Slot, Number: at.Turn, Attempt: at.Task}
}

// adoptSeat follows the adoption of an attempt. The slot of another leader gets no further call.
func (c *Core) adoptSeat(at *core.Placed) {
	if at.Slot == "" {
		return
	}
	x := c.seats.byID[at.Slot]
	if x == nil {
		x = &seat{id: at.Slot}
		c.seats.byID[x.id] = x
	}
	x.turns = append(x.turns, TurnOf(at))
}

// killAttempt kills the task of an attempt. If that is a slot, no other call can be hit: it gets none.
func (c *Core) killAttempt(at *core.Placed, policy *offer.KillPolicy) {
	if x := c.seats.byID[at.Slot]; x != nil {
		c.retire(x)
	}
	c.effect(Kill{Task: TaskOf(at), Slave: at.Slave, Policy: policy})
}

// memberIn returns the member whose live attempt is this turn, or nil.
func (c *Core) memberIn(turn warmcall.Turn) *member {
	if m := c.liveAttempt(turn.Attempt); m != nil && TurnOf(&m.at) == turn {
		return m
	}
	return nil
}

// awaits reports whether a turn is an attempt that is live, or was given up and may still run.
func (c *Core) awaits(turn warmcall.Turn) bool {
	old := c.replaced[turn.Attempt]
	return c.memberIn(turn) != nil || old != nil && TurnOf(&old.at) == turn
}

// hasLiveTurn reports whether id is that of a slot with a live attempt.
func (c *Core) hasLiveTurn(id offer.TaskID) bool {
	x := c.seats.byID[id]
	return x != nil && slices.ContainsFunc(x.turns, func(t warmcall.Turn) bool { return c.memberIn(t) != nil })
}

func (c *Core) handleSlotStatus(st *offer.Status) {
	x := c.seats.byID[st.TaskID]
	if x != nil && st.State != offer.Staging && st.State != offer.Running {
		c.retire(x)
	}

	lastRun := 0 // the slot's latest turn, if the worker names it
	for e := range warmcall.Entries(st.Data) {
		if e.Slot == st.TaskID {
			lastRun = e.Number
		}
		c.handleEntry(&e, st)
	}

	switch {
	case x == nil:
		c.handleUnknownStatus(st)
	case st.State.Terminal():
		c.endSeat(x, st, lastRun)
	case len(st.Data) == 0: // from a master or the slave
		for _, turn := range x.turns {
			c.passOn(turn, *st)
		}
	}
}

// passOn applies a status to the attempt of a turn.
func (c *Core) passOn(turn warmcall.Turn, st offer.Status) {
	if !c.awaits(turn) {
		return
	}
	if m := c.memberIn(turn); m != nil && st.Reason == offer.ReasonMaxCompletionTimeReached {
		st.Message = withCallsLimit(st.Message, m.task.Task.MaxCompletion)
	}
	st.TaskID = turn.Attempt
	c.handleStatus(&st)
}

// withCallsLimit has a slave's message name the time limit of a call in place of its slot's.
func withCallsLimit(message string, limit time.Duration) string {
	return strings.Replace(message, " "+(limit+seatAllowance).String(), " "+limit.String(), 1)
}

// handleEntry applies what a worker says about a turn. A repeat of an end finds no turn.
func (c *Core) handleEntry(e *warmcall.Entry, carrier *offer.Status) {
	x := c.seats.byID[e.Slot]
	st, isStatus := e.Status(carrier)
	if x == nil || !isStatus || !slices.Contains(x.turns, e.Turn) {
		return
	}
	c.noteArrival(x)
	if !st.State.Terminal() {
		c.passOn(e.Turn, st)
		return
	}

	m := c.memberIn(e.Turn)
	leavesSlotOpen := e.Kind != warmcall.Own
	if leavesSlotOpen && x.worker != nil && m != nil && !m.ran {
		x.worker.quickAt = c.now
	}
	x.turns = slices.DeleteFunc(x.turns, func(t warmcall.Turn) bool { return t == e.Turn })
	c.passOn(e.Turn, st)

	hasEnded := carrier.TaskID == x.id && carrier.State.Terminal()
	switch {
	case hasEnded:
	case c.mayGoOn(x):
		c.freeSeat(x)
	default:
		c.retire(x)
		c.hand(carrier.SlaveID, carrier.ExecutorID, warmcall.Entry{Kind: warmcall.Close, Turn: warmcall.Turn{Slot: x.id, Number: e.Number}})
	}
}

// noteArrival stops counting a seat's call among those that are on their way.
func (c *Core) noteArrival(x *seat) {
	c.seats.handed -= x.handed
	x.handed = 0
}

// endSeat ends the turns about which a slot's last status has said nothing.
func (c *Core) endSeat(x *seat, last *offer.Status, lastRun int) {
	c.noteArrival(x)
	delete(c.seats.byID, x.id)
	refused := last.State == offer.Error // as for the time limit, which the call alone may keep
	if refused && !x.unsent && x.worker != nil {
		x.worker.kind.pauseUntil(c.now.Add(refusedPause))
	}

	for _, turn := range x.turns {
		st := *last
		st.Data = nil
		switch {
		case refused || lastRun > 0 && lastRun < turn.Number:
			c.markUnstarted(turn, &st)
		case lastRun > 0 || st.State == offer.Finished: // a master's answer, or a restore has lost the result
			st.State, st.Reason, st.Message = offer.Gone, offer.ReasonNone, "its slot has ended, and its result is lost"
		}
		c.passOn(turn, st)
	}
}

// markUnstarted makes st the end of a turn that has never begun. Like an expired launch, it uses no retry.
func (c *Core) markUnstarted(turn warmcall.Turn, st *offer.Status) {
	st.State, st.Reason, st.Message = offer.Dropped, offer.ReasonSlaveDisconnected, "its slot ended before it began"
	m := c.memberIn(turn)
	if m == nil {
		return
	}
	m.ran = false // a master may have reported the slot as running
	if m.unit.killed {
		st.State, st.Reason = offer.Killed, offer.ReasonTaskKilledDuringLaunch
	}
}

// forgetSeats drops, once a minute, the seats of which nothing is expected. Their slaves may be lost.
func (c *Core) forgetSeats() {
	all := &c.seats
	if len(all.byID) == 0 || c.now.Before(all.seatsDue) {
		return
	}
	all.seatsDue = c.now.Add(time.Minute)
	maps.DeleteFunc(all.byID, func(_ offer.TaskID, x *seat) bool {
		if c.now.Sub(x.closesAt) < time.Minute {
			return false
		}
		c.retire(x)
		c.noteArrival(x)
		return !slices.ContainsFunc(x.turns, c.awaits)
	})
}
