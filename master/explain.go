package master

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// maxExplainRequests bounds the waiting explain requests. Each may occupy the core for milliseconds.
const maxExplainRequests = 8

// An Explanation says why a framework is offered nothing.
type Explanation struct {
	allocator.Explanation          // the causes, by role
	Notes                 []string // further observations of the master, as sentences
}

// String returns one line of text for each cause.
func (e Explanation) String() string { return mastercore.Why(e).String() }

// Explain reports why a framework gets no offers, and what would change that. An empty role means
// all of its roles, and an empty slave means all slaves. It changes nothing. Call it on the leader.
// An unknown framework or slave is refused.
func (m *Master) Explain(ctx context.Context, framework offer.FrameworkID, role string, slave offer.SlaveID) (Explanation, error) {
	why, err := m.explain(ctx, framework, role, slave)
	if err != nil {
		return Explanation{}, fmt.Errorf("master: explain: %w", err)
	}
	return Explanation(why), nil
}

func (m *Master) explain(ctx context.Context, framework offer.FrameworkID, role string, slave offer.SlaveID) (mastercore.Why, error) {
	ep := m.current.Load()
	if ep == nil {
		return mastercore.Why{}, m.notLeading()
	}
	q := &explainRequest{ctx: ctx, framework: framework, role: role, slave: slave, answer: make(chan explainResult, 1)}
	if !ep.queueExplainRequest(q) {
		return mastercore.Why{}, offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("too many explain requests are waiting (%d)", maxExplainRequests))
	}
	select {
	case a := <-q.answer:
		if a.bad != nil {
			return mastercore.Why{}, a.bad
		}
		return a.why, nil
	case <-ctx.Done():
		return mastercore.Why{}, ctx.Err()
	case <-ep.loop.Done():
		return mastercore.Why{}, m.notLeading()
	}
}

// An explainRequest waits for the loop's goroutine, the only one that may call the core.
type explainRequest struct {
	ctx       context.Context
	framework offer.FrameworkID
	role      string
	slave     offer.SlaveID
	answer    chan explainResult // buffered
}

type explainResult struct {
	why mastercore.Why
	bad *offer.Refusal
}

// queueExplainRequest queues a request, unless too many wait, and wakes the loop for it.
func (ep *epoch) queueExplainRequest(q *explainRequest) bool {
	select {
	case ep.explainRequests <- q:
		ep.loop.Complete(mastercore.Tick{})
		return true
	default:
		return false
	}
}

// answerExplainRequest answers one explain request. Such requests get at most a tenth of the loop's
// time.
func (ep *epoch) answerExplainRequest() {
	if len(ep.explainRequests) == 0 {
		return
	}
	now := ep.clock()
	if now.Before(ep.nextExplainAt) {
		return
	}
	q := <-ep.explainRequests
	if q.ctx.Err() != nil {
		return // the caller has given up
	}
	why, bad := ep.core.Explain(now, q.framework, q.role, q.slave)
	q.answer <- explainResult{why, bad}
	end := ep.clock()
	ep.nextExplainAt = end.Add(9 * end.Sub(now))
}
