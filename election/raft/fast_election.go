package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/internal/base/retry"
)

// The values of hello.Vacancy: why a node has no leader.
const (
	vacancyStarting = "starting" // it has just started, and stands if it is the best candidate
	vacancyWaiting  = "waiting"  // it stands only when the library's timer fires
	vacancyCrash    = "crash"    // its leader closed every connection and refuses a new one
)

// vacancy returns hello.Vacancy for this node.
func (e *Elector) vacancy(n *node) string {
	r, err := e.library()
	if err != nil {
		return ""
	}
	_, leader := r.LeaderWithID()
	switch contact := n.crashedAfter.Load(); {
	case contact != nil && contact.Equal(r.LastContact()) && r.State() != hraft.Leader:
		return vacancyCrash
	case leader != "":
		return ""
	case time.Since(n.began) < e.cfg.HeartbeatTimeout:
		return vacancyStarting
	}
	return vacancyWaiting
}

// electEarly starts an election without waiting for a timeout when no leader can be merely paused:
// at the start, and after the leader's crash. The voters compare their logs first and only the best
// stands, because a split vote would cost the timeout after all. In any doubt the timeouts decide.
func (e *Elector) electEarly(n *node) {
	e.repeatInTerm(func() bool { return e.standAtStart(n) })
	for {
		select {
		case <-e.stopping:
			return
		case <-n.stream.hungUp:
			e.repeatInTerm(func() bool { return e.standAfterCrash(n) })
		}
	}
}

// repeatInTerm calls try until it is done, an election has begun or the heartbeat timeout has passed.
func (e *Elector) repeatInTerm(try func() (done bool)) {
	term, deadline := e.raft.CurrentTerm(), time.Now().Add(e.cfg.HeartbeatTimeout)
	backoff := retry.Backoff{First: 2 * time.Millisecond, Max: e.cfg.HeartbeatTimeout / 10}
	for e.followsIn(term) && time.Now().Before(deadline) && !try() {
		select {
		case <-e.stopping:
			return
		case <-time.After(backoff.Next()):
		}
	}
}

func (e *Elector) followsIn(term uint64) bool {
	return e.raft.State() == hraft.Follower && e.raft.CurrentTerm() == term
}

// standAtStart stands if a majority has no leader. The pre-vote protects a leader that exists.
func (e *Elector) standAtStart(n *node) (done bool) {
	if !e.raft.LastContact().IsZero() || !e.isVoter() {
		return true
	}
	agreed := 1
	for _, peer := range e.probeVoters(n.stream.ctx) {
		if peer.Vacancy != vacancyWaiting && outranks(peer, n.stream.handshaker.currentHello()) {
			return false
		}
		if peer.Vacancy != "" {
			agreed++
		}
	}
	if agreed <= e.countVoters()/2 {
		return false
	}
	e.adaptElectionTimeout(n)
	e.triggerTimeoutCheck()
	return true
}

// standAfterCrash stands if a majority has seen the leader crash. Without the majority, a firewall
// that rejects one follower would depose a healthy leader.
func (e *Elector) standAfterCrash(n *node) (done bool) {
	term, contact := e.raft.CurrentTerm(), e.raft.LastContact()
	_, leader := e.raft.LeaderWithID()
	address := memberAddresses(e.raft)[string(leader)]
	if address == "" || n.stream.connectedFrom(string(leader)) || !e.isVoter() {
		return true
	}
	if e.vacancy(n) != vacancyCrash {
		// A dying process may accept one more connection, so other errors are tried again.
		if _, err := e.probe(n.stream.ctx, address); !isRefused(err) {
			return err == nil
		}
		n.crashedAfter.Store(&contact)
	}
	agreed := 1
	for _, peer := range e.probeVoters(n.stream.ctx) {
		if outranks(peer, n.stream.handshaker.currentHello()) {
			return false
		}
		if peer.Vacancy == vacancyCrash {
			agreed++
		}
	}
	if agreed <= e.countVoters()/2 || !e.followsIn(term) || e.vacancy(n) != vacancyCrash {
		return false
	}
	// This is the request of a leadership transfer, so the voters need not time out either.
	select {
	case n.transport.consume <- hraft.RPC{Command: newStandRequest(), RespChan: make(chan hraft.RPCResponse, 1)}:
		e.log.Warn("the leader's process has ended; starting an election", "leader", address)
		return true
	default: // the library is busy, and the request could be stale by the time that it is read
		return false
	}
}

func isRefused(err error) bool {
	const onWindows = syscall.Errno(10061)
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, onWindows)
}

// outranks reports whether a is the better candidate: by its log, then its disk, then its ID.
func outranks(a, b hello) bool {
	switch {
	case a.At != b.At:
		return a.At.after(b.At)
	case a.Stalled != b.Stalled:
		return b.Stalled
	}
	return a.Node < b.Node
}

func (e *Elector) isVoter() bool {
	return slices.ContainsFunc(e.servers(), func(s hraft.Server) bool { return string(s.ID) == e.nodeID && s.Suffrage == hraft.Voter })
}

// probe returns the hello of the master at address, if it answers promptly.
func (e *Elector) probe(ctx context.Context, address string) (hello, error) {
	if e.env.Dial == nil {
		return hello{}, errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, e.cfg.HeartbeatTimeout/5)
	defer cancel()
	return probePeer(ctx, e.env.Dial, address, e.ownHello)
}

// probeVoters returns the hellos of the voters that answer, except this node and its leader.
func (e *Elector) probeVoters(ctx context.Context) []hello {
	_, leader := e.raft.LeaderWithID()
	servers := e.servers()
	answers := make([]hello, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		if s.Suffrage == hraft.Voter && s.ID != leader && string(s.ID) != e.nodeID {
			wg.Go(func() {
				if h, _ := e.probe(ctx, string(s.Address)); h.Node == string(s.ID) && h.Refusal == "" {
					answers[i] = h
				}
			})
		}
	}
	wg.Wait()
	return slices.DeleteFunc(answers, func(h hello) bool { return h.Node == "" })
}

// transferToBest hands the leadership to a voter that answers and whose disk has not stalled lately.
// If there is none, it takes the voter with the longest log.
func (e *Elector) transferToBest(ctx context.Context) error {
	var best hello
	for _, peer := range e.probeVoters(ctx) {
		if !peer.Stalled && (best.Node == "" || outranks(peer, best)) {
			best = peer
		}
	}
	if best.Node == "" {
		best.Node = e.voterWithLongestLog()
	}

	t, err := e.newTransfer(best.Node)
	if err != nil {
		return err
	}
	if err := t.handOver(ctx); err != nil {
		return fmt.Errorf("raft: transfer leadership to master %s: %w", best.Node, err)
	}
	return nil
}

// voterWithLongestLog returns the follower that has confirmed most of this leader's log. A silent one
// ranks last.
func (e *Elector) voterWithLongestLog() (id string) {
	var longest uint64
	term := e.raft.CurrentTerm()
	for _, s := range e.servers() {
		stored := e.health.lag.storedBy(s.ID, term)
		if e.health.silentLongerThan(e.cfg.unresponsiveAfter(), s.ID, term) {
			stored = 0
		}
		eligible := s.Suffrage == hraft.Voter && string(s.ID) != e.nodeID
		if eligible && stored >= longest {
			id, longest = string(s.ID), stored
		}
	}
	return id
}
