package raft

import (
	"context"
	"fmt"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/retry"
)

const (
	// maxTransferWait outlasts the library's pause of up to 10 s in replicating to a master that was away.
	maxTransferWait = 15 * time.Second
	maxTransferPoll = 200 * time.Millisecond
	// transferRoundTrips covers the entries on their way, the last ones, and a new connection for them.
	transferRoundTrips = 6
)

// Transfer implements election.Transferer. The master must have a vote. If its log is behind, this
// one goes on leading while it catches up, and gives up the transfer after 15 s. The election may take
// as long again.
func (e *Elector) Transfer(ctx context.Context, id string) error {
	if err := e.awaitLogOf(ctx, id); err != nil {
		return fmt.Errorf("raft: transfer leadership to master %s: %w", id, err)
	}
	return e.transferTo(ctx, id)
}

// awaitLogOf waits until a master has the entries that this leader has now. The library would wait
// too, but refuses all proposals meanwhile, which ends the reign.
func (e *Elector) awaitLogOf(ctx context.Context, id string) error {
	r, err := e.library()
	if err != nil {
		return err
	}
	address := memberAddresses(r)[id]
	if address == "" || id == e.nodeID {
		return nil
	}
	wanted := r.LastIndex()
	deadline := time.After(maxTransferWait)
	backoff := retry.Backoff{First: time.Millisecond, Max: maxTransferPoll}
	for r.State() == hraft.Leader {
		peer, err := e.probe(ctx, address)
		known := err == nil && peer.Node == id && peer.At.Index > 0
		if !known || peer.At.Index >= wanted { // a slow link may fail the probe, and still serve
			return ctx.Err()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-deadline:
			return fmt.Errorf("its log is still %d entries behind after %v", wanted-peer.At.Index, maxTransferWait)
		case <-time.After(backoff.Next()):
		}
	}
	return election.ErrDeposed
}

func (e *Elector) transferTo(ctx context.Context, id string) error {
	r, err := e.library()
	if err != nil {
		return err
	}
	if r.State() != hraft.Leader {
		return election.ErrDeposed
	}
	for _, s := range e.servers() {
		if string(s.ID) != id {
			continue
		}
		if s.Suffrage != hraft.Voter {
			return fmt.Errorf("raft: transfer leadership to master %s: it has no vote", id)
		}
		if id == e.nodeID {
			return nil
		}
		return e.transferToVoter(ctx, r, s)
	}
	return fmt.Errorf("raft: transfer leadership to master %q: it is not in the configuration", id)
}

// transferToVoter raises the election timeout for a slow link, because the library gives the successor
// only that long to catch up. Afterwards adaptElectionTimeout lowers it again.
func (e *Elector) transferToVoter(ctx context.Context, r *hraft.Raft, s hraft.Server) error {
	needed := min(transferRoundTrips*e.health.delay.roundTrip(s.ID), maxTransferWait)
	e.transferTime.Store(int64(needed))
	defer e.transferTime.Store(0)
	e.reloadConfig(r, func(c *hraft.ReloadableConfig) { c.ElectionTimeout = max(c.ElectionTimeout, needed) })

	term := r.CurrentTerm()
	err := e.transferLeadership(ctx, func(r *hraft.Raft) hraft.Future { return r.LeadershipTransferToServer(s.ID, s.Address) })
	if err == nil || e.takesOver(ctx, r, s.ID, term) {
		return nil
	}
	return fmt.Errorf("%w; meros status shows who leads now, and whether %s lags", err, s.Address)
}

// takesOver awaits the outcome of a transfer that began in a term, and reports whether the successor
// leads. The library gives up after one election timeout, but on a slow link its request may still be
// on its way, or the election may go on.
func (e *Elector) takesOver(ctx context.Context, r *hraft.Raft, successor hraft.ServerID, term uint64) bool {
	for {
		select {
		case <-ctx.Done():
		case <-time.After(maxTransferPoll):
		}
		sameTerm := r.CurrentTerm() == term // read first: the leader is cleared before the term rises
		_, leader := r.LeaderWithID()
		if leader == successor {
			return true
		}
		undecided := sameTerm || leader == ""
		stopped := ctx.Err() != nil || r.State() == hraft.Shutdown
		if !undecided || stopped || !e.health.asked.mayStand(successor) {
			return false
		}
	}
}

// standRequests has when followers were asked to stand for election, unless that request has failed.
type standRequests struct {
	sentAt sync.Map // time.Time by hraft.ServerID
}

// track records a request that send makes.
func (s *standRequests) track(id hraft.ServerID, send func() error) error {
	now := time.Now()
	s.sentAt.Store(id, now)
	err := send()
	if err != nil {
		s.sentAt.CompareAndDelete(id, now)
	}
	return err
}

// mayStand reports whether a request may still take effect.
func (s *standRequests) mayStand(id hraft.ServerID) bool {
	at, asked := s.sentAt.Load(id)
	return asked && time.Since(at.(time.Time)) < maxTransferWait
}

func (e *Elector) transferLeadership(ctx context.Context, begin func(*hraft.Raft) hraft.Future) error {
	r, err := e.library()
	if err != nil {
		return err
	}
	if err := e.awaitFuture(ctx, func() hraft.Future { return begin(r) }); err != nil {
		return fmt.Errorf("raft: transfer leadership: %w", err)
	}
	return nil
}
