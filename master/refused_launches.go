package master

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const (
	// Of a series of refusals, the first loggedRefusals are events, and then each that doubles the
	// count. A scheduler that tries again at once would otherwise push out all other events.
	loggedRefusals = 16
	// Refusals are a warning once there are lastingRefusals over lastingFor. Any typo causes one.
	lastingRefusals = 5
	lastingFor      = 10 * time.Second
)

// refusedLaunches shows the launches that this master answers with TASK_ERROR. They never become
// tasks, so only their scheduler would know of them.
type refusedLaunches struct {
	series dropWatch

	mu     sync.Mutex
	events []mastercore.Note // wait for the loop, which alone calls Hooks.Note
}

// observe looks at a message to a framework, whose ID may be nil. Any goroutine may call it.
func (w *refusedLaunches) observe(framework *offer.FrameworkID, m message.Message) {
	update, is := m.(*message.Update)
	if !is || framework == nil {
		return
	}
	st := update.Status
	if st.State != offer.Error || st.Source != offer.SourceMaster || st.Reason == offer.ReasonReconciliation {
		return
	}
	task := fmt.Sprintf("%.255s", st.TaskID) // it may have been refused for its length
	why := fmt.Sprintf("%.300s", st.Message)
	count := w.series.count(time.Now(), droppedPeer{"framework", string(*framework)}, fmt.Errorf("task %.100q: %s", task, why))
	if count > loggedRefusals && bits.OnesCount(uint(count)) > 1 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, mastercore.Note{Event: "launch refused", Framework: *framework, Task: offer.TaskID(task), Reason: st.Reason, Text: why})
}

func (w *refusedLaunches) takeEvents() []mastercore.Note {
	w.mu.Lock()
	defer w.mu.Unlock()
	events := w.events
	w.events = nil
	return events
}

func (w *refusedLaunches) problems() (list []mastercore.Problem) {
	for peer, s := range w.series.current(time.Now()) {
		p := offer.Problem{Code: "launches-refused", Severity: offer.SeverityInfo, Kind: peer.kind, Subject: peer.id, Since: s.first,
			Message: fmt.Sprintf("was refused the launch of %v; refused: %d", s.cause, s.count),
			Advice:  "Correct the task, or the policy that denies it. meros events lists earlier refusals."}
		if s.count >= lastingRefusals && s.last.Sub(s.first) >= lastingFor {
			p.Severity = offer.SeverityWarning
		}
		list = append(list, mastercore.Problem{Problem: p})
	}
	slices.SortFunc(list, func(a, b mastercore.Problem) int { return cmp.Compare(a.Subject, b.Subject) })
	return list
}
