package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/retry"
)

// This file transfers the leadership as in section 3.10 of Ongaro's dissertation. The library's own
// transfer is never used: after a few attempts at a dead master it can refuse every write until the
// process restarts (hashicorp/raft#696).

const (
	// maxTransferWait outlasts the library's pause of up to 10 s in replicating to a master that was away.
	maxTransferWait = 15 * time.Second
	maxTransferPoll = 50 * time.Millisecond
	// lostAnswerWait is how long a successor may take to stand although the request seems to have failed.
	lostAnswerWait = 200 * time.Millisecond
	// transferRoundTrips covers the entries on their way, the last ones, and a new connection for them.
	transferRoundTrips = 6
)

var errSuccessorSilent = errors.New("it does not answer")

// Transfer implements election.Transferer. The master must have a vote. If its log is behind, this
// one goes on leading while it catches up, and gives up the transfer after 15 s. The election may take
// as long again. Proposals wait while the master is asked to take over, and go on if it does not.
func (e *Elector) Transfer(ctx context.Context, id string) error {
	t, err := e.newTransfer(id)
	if err != nil || id == e.nodeID {
		return err
	}

	for _, step := range []func(context.Context) error{t.awaitCatchUp, t.handOver, t.awaitElection} {
		if err := step(ctx); err != nil {
			return fmt.Errorf("raft: transfer leadership to master %s at %s: %w; meros status shows who leads now", id, t.to.Address, err)
		}
	}
	return nil
}

// A transfer is one attempt to pass the leadership of a Raft term to a voter.
type transfer struct {
	e    *Elector
	to   hraft.Server
	term uint64
}

func (e *Elector) newTransfer(id string) (*transfer, error) {
	r, err := e.library()
	if err != nil {
		return nil, err
	}
	term, servers := r.CurrentTerm(), latestServers(r)
	i := slices.IndexFunc(servers, func(s hraft.Server) bool { return string(s.ID) == id })

	switch {
	case r.State() != hraft.Leader:
		return nil, election.ErrDeposed
	case i < 0:
		return nil, fmt.Errorf("raft: transfer leadership to master %q: it is not in the configuration", id)
	case servers[i].Suffrage != hraft.Voter:
		return nil, fmt.Errorf("raft: transfer leadership to master %s: it has no vote", id)
	}
	return &transfer{e: e, to: servers[i], term: term}, nil
}

func (t *transfer) deposed() bool {
	return t.e.raft.State() != hraft.Leader || t.e.raft.CurrentTerm() != t.term
}

func (t *transfer) successorHas(index uint64) bool {
	return t.e.health.lag.storedBy(t.to.ID, t.term) >= index
}

// successorIsGone also probes, because heartbeats take a while to find a master that has restarted.
func (t *transfer) successorIsGone(ctx context.Context) bool {
	if !t.e.health.silentLongerThan(t.e.cfg.unresponsiveAfter(), t.to.ID, t.term) {
		return false
	}
	peer, err := probePeer(ctx, t.e.env.Dial, string(t.to.Address), t.e.ownHello)
	return err != nil || peer.Node != string(t.to.ID)
}

// awaitCatchUp waits until the successor has the entries that this leader has now. Proposals go on.
func (t *transfer) awaitCatchUp(ctx context.Context) error {
	wanted, gone := t.e.raft.LastIndex(), false
	inTime := pollUntil(ctx, maxTransferWait, func() bool {
		gone = t.successorIsGone(ctx)
		return gone || t.deposed() || t.successorHas(wanted)
	})

	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case gone:
		return errSuccessorSilent
	case !inTime:
		return fmt.Errorf("its log is still behind after %v", maxTransferWait)
	}
	return nil
}

// handOver holds proposals back until the successor has the whole log, and asks it to stand for
// election. It returns nil once this master has stopped leading.
func (t *transfer) handOver(ctx context.Context) error {
	e := t.e
	release, ok := e.gate.hold()
	if !ok {
		return errors.New("another transfer is in progress")
	}
	defer release()

	forLink := min(transferRoundTrips*e.health.delay.roundTrip(t.to.ID), maxTransferWait)
	limit := max(e.raft.ReloadableConfig().ElectionTimeout, forLink)
	pollUntil(ctx, limit, func() bool {
		drained := e.gate.inFlight.Load() == 0 && t.successorHas(e.raft.LastIndex())
		return drained || t.deposed()
	})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case t.deposed():
		return election.ErrDeposed
	case !t.successorHas(e.raft.LastIndex()):
		return fmt.Errorf("it has not confirmed the last entries within %v", limit.Round(time.Millisecond))
	case !slices.Contains(e.servers(), t.to):
		return errors.New("its membership has changed")
	}

	defer time.AfterFunc(limit, release).Stop() // the request may hang for much longer
	return t.askToStand(ctx)
}

func (t *transfer) askToStand(ctx context.Context) error {
	failed := make(chan error, 1)
	ask := func() {
		if err := t.e.transport.TimeoutNow(t.to.ID, t.to.Address, newStandRequest(), new(hraft.TimeoutNowResponse)); err != nil {
			failed <- err
		}
	}
	t.e.spawn(func() { t.e.transport.done.Go(ask) }) // a shutdown waits for it only after closing its connection
	pollUntil(ctx, maxTransferWait, func() bool { return t.deposed() || len(failed) > 0 })

	switch {
	case pollUntil(ctx, lostAnswerWait, t.deposed):
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case len(failed) > 0:
		return fmt.Errorf("%w: %w", errSuccessorSilent, <-failed)
	}
	return fmt.Errorf("it has not stood for election within %v", maxTransferWait)
}

func newStandRequest() *hraft.TimeoutNowRequest {
	return &hraft.TimeoutNowRequest{RPCHeader: hraft.RPCHeader{ProtocolVersion: hraft.ProtocolVersionMax}}
}

// awaitElection returns an error unless the successor is the next leader.
func (t *transfer) awaitElection(ctx context.Context) error {
	var leader hraft.ServerID
	pollUntil(ctx, maxTransferWait, func() bool {
		_, leader = t.e.raft.LeaderWithID()
		return leader != "" || t.e.raft.State() == hraft.Shutdown
	})

	switch {
	case leader == t.to.ID:
		return nil
	case leader != "":
		return fmt.Errorf("master %s has won the election", leader)
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return errors.New("no master has won the election yet")
}

// pollUntil reports whether done became true within limit, and before ctx ended.
func pollUntil(ctx context.Context, limit time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	backoff := retry.Backoff{First: time.Millisecond, Max: maxTransferPoll}
	for !done() {
		if !backoff.Wait(ctx) {
			return done()
		}
	}
	return true
}
