package sim

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/hold"
)

// RestoreOnHold is RestoreSnapshot as from a backup: the cluster is on hold until Resume.
func (w *World) RestoreOnHold(saved []byte) {
	w.RestoreSnapshot(saved)
	record := registry.Hold{Since: w.now}
	if err := w.log.state.PutItems(record.Change()); err != nil {
		w.violate("H1", "the hold cannot be stored: %v", err)
	}
}

// OnHold reports whether the committed registry is on hold.
func (w *World) OnHold() bool { return w.importSnapshot(w.SaveSnapshot()).Items().OnHold() }

// Resume has the operator confirm the end of the hold, and repeat that until a leader has committed it.
func (w *World) Resume() {
	if r := w.log.leader; r != nil && !r.m.state.Items().OnHold() {
		return
	}
	w.operator.ask(message.Operate{Verb: message.VerbResume, Force: true})
	w.after(time.Second, w.Resume)
}

// Hold returns the leader's report of the hold, which is empty without a leader.
func (w *World) Hold() hold.Report {
	if w.log.leader == nil {
		return hold.Report{}
	}
	return w.log.leader.core.HoldReport()
}

// checkHold is H1: a leader whose registry is on hold starts and ends nothing of a held framework. A
// kill with a message is an operator's.
func (r *reign) checkHold(m message.Message) {
	if !r.m.state.Items().OnHold() {
		return
	}
	record, _ := r.m.state.Items().Hold()
	var of offer.FrameworkID
	switch m := m.(type) {
	case *message.Offers:
		of = m.Offers[0].FrameworkID
	case *message.Launch:
		of = m.Framework.ID
	case *message.ExecutorShutdown:
		of = m.Framework
	case *message.FrameworkShutdown:
		of = m.Framework
	case *message.Kill:
		if m.Message != "" && m.Reason == offer.ReasonNone {
			return
		}
		of = m.Framework
	case *message.Drain:
		if m.Config == nil {
			return
		}
	default:
		return
	}
	if !slices.Contains(record.Resumed, of) {
		r.m.w.violate("H1", "%s is on hold, and sends %T for %q", r.m.id, m, of)
	}
}
