// Package auditstate lets a node learn that its audit log cannot be written. The interface
// access.Auditor has no method for that, so an auditor embeds a State.
package auditstate

import (
	"sync"
	"time"

	"github.com/meros-project/meros/offer"
)

// listAfter keeps a brief stall from being a problem.
const listAfter = 10 * time.Second

// A State has no exported methods, so it adds nothing to the API of the type that embeds it.
type State struct {
	mu    sync.Mutex
	cause string
	since time.Time
}

func (s *State) auditState() *State { return s }

// Set records why the log cannot be written, in words for every user, or "" once it works.
func Set(s *State, cause string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cause == "" {
		s.since = time.Now()
	}
	s.cause = cause
}

// Problem returns the problem of a node's auditor, which has no message unless the log is failing.
func Problem(auditor any) offer.Problem {
	p := offer.Problem{Code: "audit-log-failing", Severity: offer.SeverityWarning}
	embeds, ok := auditor.(interface{ auditState() *State })
	if !ok {
		return p
	}

	s := embeds.auditState()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cause != "" && time.Since(s.since) >= listAfter {
		p.Since = s.since
		p.Message = "cannot write its audit log: " + s.cause
		p.Advice = "Requests go on meanwhile. Read the node's log, and check the disk or mount of its --audit-log."
	}
	return p
}
