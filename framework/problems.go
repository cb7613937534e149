package framework

import (
	"maps"
	"slices"
	"sync"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// problems holds what each component of a scheduler has reported.
type problems struct {
	mu       sync.Mutex
	bySource map[string][]offer.Problem

	announced    bool            // the scheduler has said what it will do after the present hold
	announcement []offer.Problem // of AnnounceResume
}

// SetProblems replaces the problems that operators see for this framework in `meros status` and in
// the console. Source names the component that reports them, so that a scheduler and its launcher
// do not replace each other's. An empty list clears them. The master keeps the first
// offer.MaxProblems, in the order of their sources, while the framework is connected. The session
// sends them again after a failover.
func (s *Session) SetProblems(source string, list []offer.Problem) error {
	p := &s.problems
	p.mu.Lock()
	defer p.mu.Unlock() // held during the call, so that the last list arrives last
	if list = message.ClipProblems(list); slices.Equal(list, p.bySource[source]) {
		return nil
	}
	if p.bySource == nil {
		p.bySource = map[string][]offer.Problem{}
	}
	p.bySource[source] = list
	return p.send(s)
}

// send needs the lock. The announcement comes first, so that no other problem crowds it out.
func (p *problems) send(s *Session) error {
	all := slices.Clone(p.announcement)
	for _, name := range slices.Sorted(maps.Keys(p.bySource)) {
		all = append(all, p.bySource[name]...)
	}
	return s.call(&message.Problems{Problems: all[:min(len(all), offer.MaxProblems)], Announced: p.announced})
}
