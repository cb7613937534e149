package queue

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// The placement core runs quick warm calls in slots. The queue says which attempts may take one, stores
// the slot with the attempt, and finds the attempts in slots after a restore.

// mayShareSlot is false after any trouble. A call would otherwise return to the worker that has caused it.
// It is also false before a clean-up, which a launcher of release 14 could start while the slot runs (F9).
func (q *Queue) mayShareSlot(j *record) bool {
	isSound := j.runsSmoothly() && q.stalls.missingWorker(j) == nil
	return j.template.function && isSound && !q.jobs.precedesCleanup(j)
}

// codeZone codes a place's zone or else its slot and turn. Only constraints read the zone, and a call
// with constraints takes no slot.
func codeZone(p *core.Placed, c *coder) {
	if !c.reading && p.Slot != "" {
		text(c, new(string(p.Slot)+"/"+strconv.Itoa(p.Turn)))
		return
	}
	text(c, &p.Domain.Zone)
	if !c.reading || !warmcall.IsSlot(offer.TaskID(p.Domain.Zone)) {
		return
	}
	slot, number, _ := strings.Cut(p.Domain.Zone, "/")
	if turn, err := strconv.Atoi(number); err == nil {
		p.Slot, p.Turn, p.Domain.Zone = offer.TaskID(slot), turn, ""
	}
}

// slotOf returns the slot in which an attempt of this run has ended, or "".
func (r *run) slotOf(e *end) offer.TaskID {
	if r.group {
		return ""
	}
	return e.Member
}

// pastSlots returns extra.Slots. It accepts nil.
func (r *run) pastSlots() (slots []offer.TaskID) {
	if r == nil || !slices.ContainsFunc(r.past, func(a attempt) bool { return a.slot != "" }) {
		return nil
	}
	slots = make([]offer.TaskID, len(r.past))
	for i := range r.past {
		slots[i] = r.past[i].slot
	}
	return slots
}

// setPastSlots undoes pastSlots.
func (r *run) setPastSlots(slots []offer.TaskID) {
	if r != nil && len(slots) == len(r.past) {
		for i := range slots {
			r.past[i].slot = slots[i]
		}
	}
}

// MayAnswer reports whether a status is a master's, about a task whose worker can be asked.
func MayAnswer(st *offer.Status) bool {
	live := st.State == offer.Staging || st.State == offer.Running || st.State == offer.Killing
	return live && st.UUID.IsZero() && st.ExecutorID != ""
}

// attemptsIn yields the attempts that statuses are about.
func attemptsIn(statuses []offer.Status) iter.Seq[offer.TaskID] {
	return func(yield func(offer.TaskID) bool) {
		for i := range statuses {
			st := &statuses[i]
			if !yield(st.TaskID) {
				return
			}
			if !warmcall.IsSlot(st.TaskID) {
				continue
			}
			for e := range warmcall.Entries(st.Data) {
				if !yield(e.Attempt) {
					return
				}
			}
		}
	}
}

// addReport remembers what a status says about attempts that the store may not know.
func (h *hold) addReport(st *offer.Status) {
	if !warmcall.IsSlot(st.TaskID) {
		h.reported.Add(st)
		return
	}
	for e := range warmcall.Entries(st.Data) {
		h.addTurn(&e, st)
	}
}

func (h *hold) addTurn(e *warmcall.Entry, carrier *offer.Status) {
	h.latestTurns[e.Slot] = max(h.latestTurns[e.Slot], e.Number)
	if st, ok := e.Status(carrier); ok {
		h.reported.Add(&st)
		h.turns[e.Attempt] = e.Turn
	}
}

// placeOf returns the place of a reported attempt.
func (h *hold) placeOf(st *offer.Status, attempt int) core.Placed {
	turn := h.turns[st.TaskID]
	return core.Placed{Task: st.TaskID, Attempt: attempt, Slave: st.SlaveID, Slot: turn.Slot, Turn: turn.Number}
}

// leavePassedSlot takes a stored attempt out of a slot that has gone on to another call since the backup.
// The master then reports the attempt as gone, and its kill cannot hit that call.
func (h *hold) leavePassedSlot(j *record) {
	if at := &j.run.at[0]; h.latestTurns[at.Slot] > at.Turn {
		at.Slot, at.Turn = "", 0
	}
}

// unknownSlot is unknownAttempt for a slot after a hold. One whose call has no job is left running.
func (q *Queue) unknownSlot(st *offer.Status) {
	h := &q.hold
	named, jobless := false, false
	for e := range warmcall.Entries(st.Data) {
		lost := q.jobOfAttempt(e.Attempt) == nil
		if lost {
			h.addTurn(&e, st)
		}
		if e.Slot == st.TaskID {
			named, jobless = true, lost && e.Kind == warmcall.Own
		}
	}

	switch {
	case st.State.Terminal():
		delete(h.jobless, st.TaskID)
		if !st.UUID.IsZero() { // it may have been adopted since this status came
			q.effect(Orphan{*st})
		}
	case jobless:
		h.jobless.update(st)
	case named && st.State != offer.Killing:
		q.effect(Orphan{*st})
	case MayAnswer(st):
		ask := warmcall.Entry{Kind: warmcall.Ask, Turn: warmcall.Turn{Slot: st.TaskID}}
		q.effect(Message{st.SlaveID, st.ExecutorID, ask.Append(nil)})
	}
}
