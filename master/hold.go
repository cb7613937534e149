package master

import (
	"context"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master/internal/restore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/hold"
)

// Hold reports whether the cluster is on hold after a restore, which slaves are missing, and which work
// a resume would start and end. Call it on the leader.
func (m *Master) Hold(ctx context.Context) (hold.Report, error) {
	ep := m.current.Load()
	if ep == nil {
		return hold.Report{}, fmt.Errorf("master: report the hold: %w", m.notLeading())
	}
	report, err := ep.askForHold(ctx)
	if err != nil {
		return hold.Report{}, fmt.Errorf("master: report the hold: %w", err)
	}
	if report.OnHold {
		restore.AddLaterSlaves(&report, m.fsm.view())
	}
	return report, nil
}

// Resume ends the hold of the cluster, or of one framework. It does nothing if that is resumed already.
// Call it on the leader.
func (m *Master) Resume(ctx context.Context, r hold.Resumption) error {
	return m.operate(ctx, "resume", message.Operate{Verb: message.VerbResume, Framework: r.Framework, Force: r.Confirmed})
}

// checkLaterSlaves refuses an unconfirmed resume while slaves are missing that the core does not know.
func (ep *epoch) checkLaterSlaves(call message.Operate) *offer.Refusal {
	if call.Verb != message.VerbResume || call.Force {
		return nil
	}
	view := ep.m.fsm.view()
	var report hold.Report
	restore.AddLaterSlaves(&report, view)
	record, onHold := view.Items().Hold()
	if onHold && !slices.Contains(record.Resumed, call.Framework) && report.MissingCount > 0 {
		return offer.Refuse(offer.ReasonConditionFailed, mastercore.ResumeUnknown)
	}
	return nil
}

// askForHold has the loop's goroutine, the only one that may call the core, make a report.
func (ep *epoch) askForHold(ctx context.Context) (hold.Report, error) {
	answer := make(chan hold.Report, 1)
	requests := ep.holdRequests
	for {
		select {
		case requests <- answer:
			requests = nil
			ep.loop.Complete(mastercore.Tick{})
		case report := <-answer:
			return report, nil
		case <-ctx.Done():
			return hold.Report{}, ctx.Err()
		case <-ep.loop.Done():
			return hold.Report{}, ep.m.notLeading()
		}
	}
}

// answerHoldRequest runs on the loop.
func (ep *epoch) answerHoldRequest() {
	select {
	case answer := <-ep.holdRequests:
		answer <- ep.core.HoldReport()
	default:
	}
}

// checkResumed refuses a change that cannot work on hold.
func (m *Master) checkResumed() error {
	if m.items.Current().OnHold() {
		return offer.Refuse(offer.ReasonOnHold, mastercore.OnHoldAdvice)
	}
	return nil
}
