package framework

import (
	"context"
	"fmt"
	"sync"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// hold is what a session knows of the hold of a restored cluster.
type hold struct {
	mu      sync.Mutex
	active  bool
	waiting []func(context.Context, *Session) error
}

// OnHold reports whether the cluster was restored from a backup and an operator has yet to resume
// this framework. It is current from [Scheduler.Subscribed] on. On hold the framework gets no offers,
// and its kills wait at the master, which lists them for the operator. A kill cannot be retracted, so
// a scheduler should decide none meanwhile: its own state may be older than its tasks.
func (s *Session) OnHold() bool {
	s.hold.mu.Lock()
	defer s.hold.mu.Unlock()
	return s.hold.active
}

// AfterResume is [Session.After] for the end of the hold. Without a hold, f is due at once.
func (s *Session) AfterResume(f func(ctx context.Context, s *Session) error) {
	s.hold.mu.Lock()
	defer s.hold.mu.Unlock()
	if s.hold.active {
		s.hold.waiting = append(s.hold.waiting, f)
		return
	}
	s.After(0, f)
}

// AnnounceResume tells the operator of a restored cluster which work the scheduler will start and
// end once it is resumed. Each string names one piece, such as "the bill for March"; the first 20 of
// each list are shown, and the rest counted. Two empty lists announce that nothing will happen.
// Until a session has called it, `meros status` shows the framework's work as unknown, and
// `meros resume` needs a confirmation, as it does if work ends.
//
// Each call replaces the last. The announcement survives a master failover, and ends with the hold.
// Without a hold the call does nothing.
func (s *Session) AnnounceResume(starts, ends []string) error {
	list := s.describeWork(recovery.EndsOnResume, "will end ", ends)
	list = append(list, s.describeWork(recovery.StartsOnResume, "will start ", starts)...)

	p := &s.problems
	p.mu.Lock()
	defer p.mu.Unlock()
	if !s.OnHold() {
		return nil
	}
	p.announced = true
	p.announcement = message.ClipProblems(list)
	return p.send(s)
}

func (s *Session) describeWork(problem func(kind, subject, message string) offer.Problem, verb string, work []string) (list []offer.Problem) {
	for _, text := range work[:min(len(work), recovery.MaxAnnounced)] {
		list = append(list, problem("framework", string(s.ID()), verb+text))
	}
	if more := len(work) - len(list); more > 0 {
		list = append(list, problem("framework", string(s.ID()), fmt.Sprint(verb, more, " more")))
	}
	return list
}

// MarkAnnounced serves the bundled frameworks, which announce through SetProblems. It keeps the
// announcement of a scheduler that wraps one of them.
func (c privateCalls) MarkAnnounced() {
	p := &c.s.problems
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.s.OnHold() && !p.announced {
		p.announced = true
		_ = p.send(c.s) // it fails only once the session has ended
	}
}

func (s *Session) withdrawAnnouncement() {
	p := &s.problems
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.announced {
		p.announced = false
		p.announcement = nil
		_ = p.send(s) // it fails only once the session has ended
	}
}

func (h *hold) set(s *Session, active bool) {
	if !active {
		defer s.withdrawAnnouncement() // after the unlock, because problems.mu comes before h.mu
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if active && !h.active {
		s.log.Warn("the cluster is on hold after a restore: nothing starts or is killed until meros resume")
	}
	h.active = active
	if active {
		return
	}
	for _, f := range h.waiting {
		s.After(0, f)
	}
	h.waiting = nil
}
