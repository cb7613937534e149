package raft

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// catchUpWait is how long Ready waits for entries that are on their way.
const catchUpWait = 200 * time.Millisecond

// A catchUpGoal is where the leader's log ended at one moment since this master started.
type catchUpGoal struct {
	probing sync.Mutex // callers of Ready may be anonymous, so they cause one probe at a time
	term    uint64     // in which index was read; guarded by probing, like index
	index   uint64
	reached atomic.Bool
}

// Ready reports whether this master counts towards the quorum: it has a vote, knows a leader, and has
// caught up with the leader's log since it started. A rolling restart may then go on to the next master.
func (e *Elector) Ready(ctx context.Context) bool {
	r, err := e.library()
	leader, known := e.Leader()
	if err != nil || !known || !e.isVoter() || e.abstains.Load() {
		return false
	}
	goal := &e.catchUp
	if leader.ID == e.nodeID || goal.reached.Load() {
		return true
	}
	if !goal.probing.TryLock() {
		return false
	}
	defer goal.probing.Unlock()
	if term := r.CurrentTerm(); goal.term != term { // a deposed leader's last entries may never be committed
		answer, err := probePeer(ctx, e.env.Dial, leader.Address, e.ownHello)
		if err != nil || answer.Refusal != "" || answer.Node != leader.ID {
			return false
		}
		goal.term, goal.index = term, answer.At.Index
	}
	for end := time.Now().Add(catchUpWait); r.AppliedIndex() < goal.index; time.Sleep(catchUpWait / 20) {
		if time.Now().After(end) {
			return false
		}
	}
	goal.reached.Store(true)
	return true
}
