package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/meros-project/meros/election"
)

// library returns the running Raft node, or ErrDeposed if it has not started.
func (e *Elector) library() (*hraft.Raft, error) {
	select {
	case <-e.running:
	default:
		return nil, election.ErrDeposed
	}
	if e.raft == nil {
		return nil, election.ErrDeposed
	}
	return e.raft, nil
}

// awaitFuture calls ask and waits for the future that it returns, or until ctx ends. It translates
// the library's errors. The request is not cancelled with ctx, so it may still take effect.
func (e *Elector) awaitFuture(ctx context.Context, ask func() hraft.Future) error {
	if !e.gate.await(ctx.Done()) {
		return ctx.Err()
	}
	done := make(chan error, 1)
	if !e.spawn(func() { done <- ask().Error() }) {
		return election.ErrDeposed
	}
	select {
	case err := <-done:
		switch {
		case errors.Is(err, hraft.ErrNotLeader), errors.Is(err, hraft.ErrRaftShutdown):
			return election.ErrDeposed
		case errors.Is(err, hraft.ErrLeadershipLost):
			return election.ErrUnknown
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (e *Elector) servers() []hraft.Server {
	r, err := e.library()
	if err != nil {
		return nil
	}
	return latestServers(r)
}

// latestServers returns the latest configuration, committed or not.
func latestServers(r *hraft.Raft) []hraft.Server {
	f := r.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

func (e *Elector) countVoters() int { return countVoters(e.servers()) }

func countVoters(servers []hraft.Server) (n int) {
	for _, s := range servers {
		if s.Suffrage == hraft.Voter {
			n++
		}
	}
	return n
}

// Members implements election.Membership. On a follower it returns that follower's view.
func (e *Elector) Members(context.Context) ([]election.Member, error) {
	r, err := e.library()
	if err != nil {
		return nil, err
	}
	_, leader := r.LeaderWithID()
	var out []election.Member
	levels := e.guard.peerLevels()
	levels[e.nodeID] = e.env.Level
	for _, s := range e.servers() {
		out = append(out, election.Member{
			Peer:  election.Peer{ID: string(s.ID), Address: string(s.Address)},
			Voter: s.Suffrage == hraft.Voter, Leader: s.ID == leader, Level: levels[string(s.ID)],
			Unresponsive: string(leader) == e.nodeID && e.health.silentLongerThan(e.cfg.unresponsiveAfter(), s.ID, r.CurrentTerm()),
		})
	}
	return out, nil
}

// Add implements election.Membership. A new master gets its vote only when it has caught up, so a
// slow one never blocks the cluster. If ctx ends first, it stays a non-voter, and Add may be
// repeated.
func (e *Elector) Add(ctx context.Context, p election.Peer) error {
	r, known, err := e.lookUpMember(p)
	if err != nil {
		return err
	}
	id, address := hraft.ServerID(p.ID), hraft.ServerAddress(p.Address)
	switch {
	case known.Suffrage == hraft.Voter && known.Address == address:
		return nil
	case known.Suffrage == hraft.Voter && known.ID != "": // it has moved
		if err := e.checkOldAddressFree(ctx, p, string(known.Address)); err != nil {
			return err
		}
		return e.awaitFuture(ctx, func() hraft.Future { return r.AddVoter(id, address, 0, 0) })
	case known.Address != address:
		if err := e.checkNewMember(ctx, p); err != nil {
			return err
		}
		if err := e.awaitFuture(ctx, func() hraft.Future { return r.AddNonvoter(id, address, 0, 0) }); err != nil {
			return err
		}
	}
	goal, holds := r.CommitIndex(), uint64(0)
	err = e.awaitResponses(ctx, r, func() bool {
		holds, _ = e.guard.lastResponse(p.ID)
		return holds >= goal && e.wouldVote(ctx, p)
	})
	if err == nil {
		others := slices.DeleteFunc(slices.Clone(e.servers()), func(s hraft.Server) bool { return s.ID == id })
		err = e.checkQuorumReachable(ctx, r, append(others, hraft.Server{Suffrage: hraft.Voter, ID: id, Address: address}))
	} else if ctx.Err() != nil {
		err = fmt.Errorf("it holds entry %d of %d and has no vote yet: %w", holds, goal, err)
	}
	if err != nil {
		return fmt.Errorf("raft: add master %s: %w", id, err)
	}
	return e.awaitFuture(ctx, func() hraft.Future { return r.AddVoter(id, address, 0, 0) })
}

// awaitResponses forgets earlier responses, and waits until the new ones satisfy enough. It fails
// when ctx ends or this master stops leading.
func (e *Elector) awaitResponses(ctx context.Context, r *hraft.Raft, enough func() bool) error {
	e.guard.resetResponses()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !enough() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		case <-e.stopping:
			return election.ErrDeposed
		}
		if r.State() != hraft.Leader {
			return election.ErrDeposed
		}
	}
	return nil
}

// checkQuorumReachable returns an error unless a majority of the voters in next answers now. The
// library uses a new configuration at once, so one that cannot be committed would leave the cluster
// without a leader and with no way back.
func (e *Elector) checkQuorumReachable(ctx context.Context, r *hraft.Raft, next []hraft.Server) error {
	limited, cancel := context.WithTimeout(ctx, e.cfg.unresponsiveAfter())
	defer cancel()
	var silent []string
	err := e.awaitResponses(limited, r, func() bool {
		silent = nil
		for _, s := range next {
			if _, ok := e.guard.lastResponse(string(s.ID)); !ok && s.Suffrage == hraft.Voter && string(s.ID) != e.nodeID {
				silent = append(silent, fmt.Sprintf("%s at %s", s.ID, s.Address))
			}
		}
		return len(silent) < (countVoters(next)+1)/2
	})
	if limited.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("too few of the %d voters would be reachable to elect a leader: there is no answer from %s: start or remove those first",
			countVoters(next), strings.Join(silent, ", "))
	}
	return err
}

// lookUpMember checks that this master leads and that p can be added. It returns p's entry in the
// configuration, whose ID is empty if p is new.
func (e *Elector) lookUpMember(p election.Peer) (r *hraft.Raft, known hraft.Server, err error) {
	if err := errors.Join(checkName("Peer.ID", p.ID), checkAddress("Peer.Address", p.Address)); err != nil {
		return nil, known, err
	}
	if r, err = e.library(); err != nil {
		return nil, known, err
	}
	if r.State() != hraft.Leader {
		return nil, known, election.ErrDeposed
	}
	servers := e.servers()
	for _, s := range servers {
		switch {
		case string(s.ID) == p.ID:
			known = s
		case string(s.Address) == p.Address:
			return nil, known, fmt.Errorf("raft: add master %s: address %s belongs to master %s", p.ID, p.Address, s.ID)
		}
	}
	if known.ID == "" && len(servers) >= maxPeers {
		return nil, known, fmt.Errorf("raft: add master %s: the cluster has %d masters, at most %d are allowed", p.ID, len(servers), maxPeers)
	}
	return r, known, nil
}

// checkOldAddressFree returns an error if a master that is said to have moved still answers at its
// old address. Two masters then have its ID.
func (e *Elector) checkOldAddressFree(ctx context.Context, p election.Peer, oldAddress string) error {
	if p.ID == e.nodeID {
		return fmt.Errorf("raft: add master %s: two masters have this id: one at %s, and the leader at %s", p.ID, p.Address, oldAddress)
	}
	if e.env.Dial == nil || slices.Contains(e.cfg.MovedFrom, oldAddress) {
		return nil
	}
	if other, err := probePeer(ctx, e.env.Dial, oldAddress, e.ownHello); err == nil && other.Node == p.ID {
		return fmt.Errorf("raft: add master %s: two masters have this id: one at %s, and one that still answers at %s", p.ID, p.Address, oldAddress)
	}
	return nil
}

// checkNewMember returns an error if the master at p's address has another ID, refuses this cluster
// or cannot read its log. It is no error if nothing answers there yet.
func (e *Elector) checkNewMember(ctx context.Context, p election.Peer) error {
	if e.env.Dial == nil {
		return nil
	}
	other, err := probePeer(ctx, e.env.Dial, p.Address, e.ownHello)
	switch {
	case err != nil:
		return nil
	case other.Refusal != "":
		return fmt.Errorf("raft: add master %s: the master at %s refuses: %s", p.ID, p.Address, other.Refusal)
	case other.Node != p.ID:
		return fmt.Errorf("raft: add master %s: the master at %s has the id %s", p.ID, p.Address, other.Node)
	case e.env.Needs != nil && other.Level != 0 && other.Level < e.env.Needs():
		return fmt.Errorf("raft: add master %s: it can read up to level %d of the log, which is at %d: use a later version", p.ID, other.Level, e.env.Needs())
	}
	return nil
}

// AddNonVoter implements election.NonVoters. It does not wait until the master has caught up. Add
// makes such a master a voter later.
func (e *Elector) AddNonVoter(ctx context.Context, p election.Peer) error {
	r, known, err := e.lookUpMember(p)
	switch {
	case err != nil:
		return err
	case known.ID == "":
	case known.Suffrage == hraft.Voter:
		return fmt.Errorf("raft: add master %s without a vote: it is a member with a vote, at %s; remove it first", p.ID, known.Address)
	case string(known.Address) != p.Address:
		return fmt.Errorf("raft: add master %s without a vote: it is a member at %s; remove it first", p.ID, known.Address)
	}
	if err := e.checkNewMember(ctx, p); err != nil {
		return err
	}
	return e.awaitFuture(ctx, func() hraft.Future { return r.AddNonvoter(hraft.ServerID(p.ID), hraft.ServerAddress(p.Address), 0, 0) })
}

// Remove implements election.Membership. The leader may remove itself: its term ends when that is
// committed.
func (e *Elector) Remove(ctx context.Context, id string) error {
	r, err := e.library()
	if err != nil {
		return err
	}
	if r.State() != hraft.Leader {
		return election.ErrDeposed
	}
	all := e.servers()
	left := slices.DeleteFunc(slices.Clone(all), func(s hraft.Server) bool { return string(s.ID) == id })
	if len(left) == len(all) {
		return fmt.Errorf("raft: remove master %q: it is not in the configuration", id)
	}
	if countVoters(left) == 0 {
		return fmt.Errorf("raft: remove master %s: it is the last voter", id)
	}
	if err := e.checkQuorumReachable(ctx, r, left); err != nil {
		return fmt.Errorf("raft: remove master %s: %w", id, err)
	}
	return e.awaitFuture(ctx, func() hraft.Future { return r.RemoveServer(hraft.ServerID(id), 0, 0) })
}

// TakeSnapshot implements election.Snapshotter.
func (e *Elector) TakeSnapshot(ctx context.Context) error {
	r, err := e.library()
	if err != nil {
		return err
	}
	if err := e.awaitFuture(ctx, func() hraft.Future { return r.Snapshot() }); err != nil && !errors.Is(err, hraft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}
