package framework

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/offer"
)

// blockedAfter is how long a handler may run before it is a problem.
const blockedAfter = 30 * time.Second

// A handlerWatch knows which handler runs, and reports one that does not return.
type handlerWatch struct {
	mu       sync.Mutex
	method   string        // of the latest handler
	since    time.Time     // zero while none runs
	returned chan struct{} // closed by end; nil unless the handler was reported
}

func (w *handlerWatch) begin(method string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.method = method
	w.since = time.Now()
}

func (w *handlerWatch) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since = time.Time{}
	if w.returned != nil {
		close(w.returned)
		w.returned = nil
	}
}

// run watches from a goroutine of its own, until ctx ends.
func (w *handlerWatch) run(ctx context.Context, s *Session) {
	for wait := blockedAfter; retry.Sleep(ctx, wait); {
		returned := make(chan struct{})
		w.mu.Lock()
		method, since := w.method, cmp.Or(w.since, time.Now())
		wait = blockedAfter - time.Since(since)
		if wait <= 0 {
			w.returned = returned
		}
		w.mu.Unlock()

		if wait <= 0 {
			s.reportBlocked(method, since, returned)
		}
	}
}

// reportBlocked lists the problem until the handler has returned.
func (s *Session) reportBlocked(method string, since time.Time, returned <-chan struct{}) {
	const source = " blocked" // sorts first, so that a full list keeps it
	s.log.Warn("a handler has not returned; offers and statuses wait for it", "method", method, "after", blockedAfter)
	// SetProblems fails only when the session has ended.
	_ = s.SetProblems(source, []offer.Problem{{Code: "scheduler-blocked", Severity: offer.SeverityWarning, Kind: "framework", Subject: s.cfg.Name,
		Since: since, Message: fmt.Sprintf("gets no offers or statuses, because a handler (%s) has not returned", method),
		Advice: "Find what the handler waits for, and move that work to a goroutine."}})

	<-returned
	s.log.Info("the blocked handler has returned", "method", method, "after", time.Since(since))
	_ = s.SetProblems(source, nil)
}
