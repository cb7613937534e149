package raft

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/meros-project/meros/election"
)

// A leaderLoop turns the library's leadership into Terms. It is owned by Run's goroutine.
//
// The library may merge or drop notifications, so each one only triggers reconcileTerm, which reads
// the library's state. Invariant: a Term belongs to one Raft term, and begins only after its
// opening entry was applied in that Raft term.
type leaderLoop struct {
	e *Elector
	n *node

	term            *term   // nil while this master has no reign
	endedTerms      []*term // ended, with proposals that await their result
	openingInFlight bool    // the library has not answered an opening entry yet
	opened          chan openingResult
	retry           *time.Timer // triggers reconcileTerm
	pausedUntil     time.Time   // no opening entry is proposed before this time in pausedTerm
	pausedTerm      uint64      // the Raft term of the last resignation or opening entry
}

// An openingResult is the result of proposing an opening entry.
type openingResult struct {
	applyResult
	err error
}

func (l *leaderLoop) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-l.e.fatal:
			return err
		case <-l.e.wake:
		case <-l.retry.C:
		case o := <-l.opened:
			l.beginTerm(o)
		}
		l.reconcileTerm()
	}
}

// reconcileTerm publishes the current leader, ends the Term if this master has lost or resigned it,
// and proposes an opening entry if this master leads without one.
func (l *leaderLoop) reconcileTerm() {
	r, stalled := l.e.raft, l.n.transport.stalled.Load()
	address, id := r.LeaderWithID()
	if stalled && string(id) == l.e.nodeID {
		address, id = "", ""
	}
	l.publishLeader(election.Peer{ID: string(id), Address: string(address)})

	raftTerm := r.CurrentTerm()
	leads := r.State() == hraft.Leader && !stalled
	if t := l.term; t != nil {
		resigned := t.hasEnded()
		if leads && t.raftTerm == raftTerm && !resigned {
			return
		}
		t.end()
		l.e.log.Info("reign ended", "reign", t.reign, "term", t.raftTerm)
		l.endedTerms = append(l.endedTerms, t)
		l.term = nil
		if resigned {
			l.pausedUntil, l.pausedTerm = time.Now().Add(resignPause), t.raftTerm
		}
	}
	l.endedTerms = unfinishedTerms(l.endedTerms)

	if !leads || l.openingInFlight {
		return
	}
	if pause := time.Until(l.pausedUntil); pause > 0 && raftTerm == l.pausedTerm {
		l.retry.Reset(pause)
		return
	}
	l.pausedUntil, l.pausedTerm = time.Now().Add(openingPause), raftTerm
	l.proposeOpening(r)
}

// publishLeader publishes the leader under its address in the configuration, because one that has
// moved while running still reports its old address.
func (l *leaderLoop) publishLeader(leader election.Peer) {
	members := memberAddresses(l.e.raft)
	recorded, listed := members[leader.ID]
	leads := leader.ID == l.e.nodeID
	if listed && !leads && recorded != leader.Address {
		// This master's log may be behind, and the library does not announce a new configuration.
		l.retry.Reset(addressPause)
	}
	_, joined := members[l.e.nodeID]    // if not, it is still replaying earlier configurations
	alone := leads && len(members) == 1 // it is about to record its present address
	if listed && joined && !alone {
		leader.Address = recorded
	}
	l.e.setLeader(leader)
}

func unfinishedTerms(past []*term) []*term {
	var left []*term
	for _, t := range past {
		if !t.finished.Load() {
			left = append(left, t)
		}
	}
	return left
}

// proposeOpening proposes the opening entry. Once it is applied here, so is every entry of earlier
// reigns. The result arrives on l.opened.
func (l *leaderLoop) proposeOpening(r *hraft.Raft) {
	propose := l.e.env.Opening
	if l.n.dataLoss && l.e.env.AfterLoss != nil {
		propose = l.e.env.AfterLoss
	}
	entry := newEntry(propose())
	l.openingInFlight = l.e.spawn(func() {
		l.e.gate.await(nil)
		if err := l.e.moveSelf(r); err != nil {
			l.opened <- openingResult{err: err}
			return
		}
		f := r.ApplyLog(entry, 0)
		if err := f.Error(); err != nil {
			l.opened <- openingResult{err: err}
			return
		}
		o, _ := f.Response().(applyResult)
		l.opened <- openingResult{applyResult: o, err: o.err}
	})
}

// beginTerm handles the result of an opening entry. It delivers a new Term if the entry was
// committed and this master still leads in the same Raft term.
func (l *leaderLoop) beginTerm(o openingResult) {
	l.openingInFlight = false
	if o.err != nil {
		l.n.limitedLog.Info("failed to commit the new leader's first entry", "err", o.err)
		return
	}
	if l.n.dataLoss { // the AfterLoss entry is committed, so every later leader has it
		l.n.dataLoss = false
		if err := os.Remove(filepath.Join(l.n.dataDir.Dir, lossFile)); err != nil {
			l.e.log.Warn("failed to clear the data-loss marker; the next leader will advance the ID counters again", "err", err)
		}
	}
	reign, ok := o.result.(uint64)
	if !ok {
		l.e.fail(fmt.Errorf("raft: applying the opening entry gave %T, not the reign as a uint64", o.result))
		return
	}
	if r := l.e.raft; r.State() != hraft.Leader || r.CurrentTerm() != o.term || l.n.transport.stalled.Load() {
		l.retry.Reset(openingPause) // deposed meanwhile, and perhaps elected again
		return
	}
	t := newTerm(l.e, reign, o.term)
	l.term = t
	l.e.log.Info("leading", "reign", reign, "term", o.term)
	l.e.spawn(func() {
		select {
		case l.e.terms <- t:
		case <-t.ended:
		}
	})
}

// setStalled is called by the disk watchdog when the disk hangs and when it responds again.
func (l *leaderLoop) setStalled(stalled bool) {
	// No other master could take over from a sole voter, so ending its reign would gain nothing.
	l.n.transport.stalled.Store(stalled && l.e.countVoters() > 1)
	if stalled {
		l.e.stall.Begin(l.e.cfg.StallHeartbeats)
		l.e.log.Warn("a write to the raft log is stalled; this master waits for it, and lets any other lead", "longer_than", l.e.cfg.StallHeartbeats)
	} else {
		l.e.stall.End()
		l.e.log.Info("the stalled write to the raft log has ended")
	}
	l.e.signalChange()
}

// watchLeadership turns the library's notifications into calls of signalChange. It keeps receiving,
// because the library blocks on a full NotifyCh.
func (e *Elector) watchLeadership(n *node) {
	seen := make(chan hraft.Observation, 1)
	o := hraft.NewObserver(seen, false, func(o *hraft.Observation) bool {
		_, leader := o.Data.(hraft.LeaderObservation)
		return leader
	})
	e.raft.RegisterObserver(o)
	defer e.raft.DeregisterObserver(o)
	e.signalChange() // the leader may have changed before the observer was registered
	for {
		select {
		case <-n.notify:
		case <-seen:
		case <-n.stop:
			return
		}
		e.signalChange()
	}
}
