package launcher

import (
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/offer"
)

const (
	// handBytes is the size from which a message to a worker takes no further call.
	handBytes = 256 << 10
	// maxSlotQuestions is how often slots are asked for their calls before a hold ends without them.
	maxSlotQuestions = 10
)

// slotPrefix tells the slots of this leader from those of all others. It is derived, so that a simulation
// can be repeated.
func slotPrefix(s *framework.Session) string {
	h := fnv.New64a()
	h.Write(binary.AppendVarint(binary.AppendUvarint(nil, s.LeaderEpoch()), s.Now().UnixNano()))
	return warmcall.SlotPrefix + strconv.FormatUint(h.Sum64()>>12, 36) + "-"
}

// attemptOf returns the attempt that a task is launched for.
func attemptOf(t *offer.Task) offer.TaskID {
	if warmcall.IsSlot(t.ID) && len(t.Labels) > 0 && t.Labels[0].Key == warmcall.FirstCallLabel {
		return offer.TaskID(t.Labels[0].Value)
	}
	return t.ID
}

// isReconciledSlotKill reports whether a master repeats a slave's TASK_KILLED for a slot. If the slot was
// idle, the slave's own status has the result of its last call. A master keeps the reason of a kill that
// nobody asked for, and gives another if the slave is gone.
func isReconciledSlotKill(st *offer.Status) bool {
	if st.State != offer.Killed || !st.UUID.IsZero() || !warmcall.IsSlot(st.TaskID) {
		return false
	}
	switch st.Reason {
	case offer.ReasonReconciliation, offer.ReasonContainerPreempted, offer.ReasonSlaveDraining, offer.ReasonShuttingDown:
		return true
	}
	return false
}

// hand sends a worker the next calls of its slots. A slot whose message is lost ends by itself.
func (l *Launcher) hand(e launchercore.Hand) {
	left := 0
	for i := range e.Entries {
		left += e.Entries[i].Size()
	}

	var list []byte
	send := func() {
		if len(list) > 0 {
			l.note("message", l.session.Message(e.Slave, e.Executor, list))
			list = list[:0]
		}
	}
	list = make([]byte, 0, min(left, handBytes))
	for i := range e.Entries {
		entry := &e.Entries[i]
		if l.revoked[entry.Attempt] {
			delete(l.revoked, entry.Attempt)
			l.fail([]offer.Task{{ID: entry.Attempt}}, errFull)
			continue
		}
		if len(list)+entry.Size() > handBytes {
			send()
		}
		list = entry.Append(list)
	}
	send()
}

// endHoldWithSlots gives the queue what slaves have reported. It first asks each slot that runs which
// call it has: a master does not know that, and the call must not be started a second time.
func (ld *leadership) endHoldWithSlots(questionsLeft int) {
	reported := ld.l.takeover.reported()
	silent := silentSlots(reported)
	if len(silent) == 0 || questionsLeft == 0 {
		ld.step(queue.Reported{Statuses: reported})
		return
	}

	for _, id := range slices.Sorted(maps.Keys(silent)) {
		ask := warmcall.Entry{Kind: warmcall.Ask, Turn: warmcall.Turn{Slot: id}}
		ld.l.note("message", ld.session.Message(silent[id].SlaveID, silent[id].ExecutorID, ask.Append(nil)))
	}
	ld.after(reportWait, func() { ld.endHoldWithSlots(questionsLeft - 1) })
}

// silentSlots returns the slots that a master has reported as live, and their workers not at all.
func silentSlots(statuses []offer.Status) map[offer.TaskID]*offer.Status {
	silent := map[offer.TaskID]*offer.Status{}
	for i := range statuses {
		st := &statuses[i]
		if warmcall.IsSlot(st.TaskID) && queue.MayAnswer(st) {
			silent[st.TaskID] = st
		}
	}
	for i := range statuses {
		if st := &statuses[i]; !st.UUID.IsZero() {
			delete(silent, st.TaskID)
		}
	}
	return silent
}
