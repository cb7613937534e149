package raft

import (
	"sync"
	"sync/atomic"
)

// A proposalGate keeps the log from growing during a leadership transfer, so that the successor can
// win the election. Safety does not depend on it. Its zero value is open.
type proposalGate struct {
	held     atomic.Pointer[chan struct{}] // closed by the release; nil while the gate is open
	inFlight atomic.Int64                  // proposals between enter and leave
}

// hold closes the gate, unless it is closed already. release may be called more than once.
func (g *proposalGate) hold() (release func(), ok bool) {
	released := make(chan struct{})
	if !g.held.CompareAndSwap(nil, &released) {
		return nil, false
	}
	return sync.OnceFunc(func() {
		g.held.Store(nil)
		close(released)
	}), true
}

// await waits for the end of a hold. It reports false if cancel is closed first.
func (g *proposalGate) await(cancel <-chan struct{}) bool {
	if released := g.held.Load(); released != nil {
		select {
		case <-*released:
		case <-cancel:
			return false
		}
	}
	return true
}

// enter is await for a proposal that counts as in flight until leave.
func (g *proposalGate) enter(cancel <-chan struct{}) bool {
	for g.await(cancel) {
		g.inFlight.Add(1)
		if g.held.Load() == nil {
			return true
		}
		g.leave()
	}
	return false
}

func (g *proposalGate) leave() { g.inFlight.Add(-1) }
