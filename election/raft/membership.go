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

// library returns the running consensus, or ErrDeposed.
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

// wait runs ask, which blocks until the library has answered, until it has or ctx ends. The answer that comes later is lost.
func (e *Elector) wait(ctx context.Context, ask func() hraft.Future) error {
	done := make(chan error, 1)
	if !e.help(func() { done <- ask().Error() }) {
		return election.ErrDeposed
	}
	select {
	case err := <-done:
		switch {
		case errors.Is(err, hraft.ErrNotLeader), errors.Is(err, hraft.ErrRaftShutdown), errors.Is(err, hraft.ErrLeadershipTransferInProgress):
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
	return servers(r)
}

// servers is the latest configuration, committed or not.
func servers(r *hraft.Raft) []hraft.Server {
	f := r.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

func (e *Elector) voters() int { return voters(e.servers()) }

func voters(of []hraft.Server) (n int) {
	for _, s := range of {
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
	levels := e.guard.levels()
	levels[e.nodeID] = e.env.Level
	for _, s := range e.servers() {
		out = append(out, election.Member{
			Peer:  election.Peer{ID: string(s.ID), Address: string(s.Address)},
			Voter: s.Suffrage == hraft.Voter, Leader: s.ID == leader, Level: levels[string(s.ID)],
			Unresponsive: string(leader) == e.nodeID && e.calls.longerThan(unresponsiveAfter*e.cfg.HeartbeatTimeout, s.ID, r.CurrentTerm()),
		})
	}
	return out, nil
}

// Add implements election.Membership. A new master gets its vote only when it has caught up, so a
// slow one never blocks the cluster. If ctx ends first, it stays a non-voter, and Add may be
// repeated.
func (e *Elector) Add(ctx context.Context, p election.Peer) error {
	r, known, err := e.candidate(p)
	if err != nil {
		return err
	}
	id, address := hraft.ServerID(p.ID), hraft.ServerAddress(p.Address)
	switch {
	case known.Suffrage == hraft.Voter && known.Address == address:
		return nil
	case known.Suffrage == hraft.Voter && known.ID != "": // it has moved
		if err := e.stillThere(ctx, p, string(known.Address)); err != nil {
			return err
		}
		return e.wait(ctx, func() hraft.Future { return r.AddVoter(id, address, 0, 0) })
	case known.Address != address:
		if err := e.wouldJoin(ctx, p); err != nil {
			return err
		}
		if err := e.wait(ctx, func() hraft.Future { return r.AddNonvoter(id, address, 0, 0) }); err != nil {
			return err
		}
	}
	goal, holds := r.CommitIndex(), uint64(0)
	err = e.until(ctx, r, func() bool {
		holds, _ = e.guard.answer(p.ID)
		return holds >= goal
	})
	if err == nil {
		others := slices.DeleteFunc(slices.Clone(e.servers()), func(s hraft.Server) bool { return s.ID == id })
		err = e.lasting(ctx, r, append(others, hraft.Server{Suffrage: hraft.Voter, ID: id, Address: address}))
	} else if ctx.Err() != nil {
		err = fmt.Errorf("it holds entry %d of %d and has no vote yet: %w", holds, goal, err)
	}
	if err != nil {
		return fmt.Errorf("raft: add master %s: %w", id, err)
	}
	return e.wait(ctx, func() hraft.Future { return r.AddVoter(id, address, 0, 0) })
}

// until calls the roll and waits until what the others answer is enough, for as long as this master leads.
func (e *Elector) until(ctx context.Context, r *hraft.Raft, enough func() bool) error {
	e.guard.call()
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

// lasting is an error unless, of those who are to have a vote, a majority answers now. The library goes by a new configuration at once, so that one which
// they cannot commit leaves the cluster without a leader, and without a way back.
func (e *Elector) lasting(ctx context.Context, r *hraft.Raft, next []hraft.Server) error {
	patience, cancel := context.WithTimeout(ctx, 4*e.cfg.HeartbeatTimeout) // which is many heartbeats
	defer cancel()
	var silent []string
	err := e.until(patience, r, func() bool {
		silent = nil
		for _, s := range next {
			if _, ok := e.guard.answer(string(s.ID)); !ok && s.Suffrage == hraft.Voter && string(s.ID) != e.nodeID {
				silent = append(silent, fmt.Sprintf("%s at %s", s.ID, s.Address))
			}
		}
		return len(silent) < (voters(next)+1)/2
	})
	if patience.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("too few of the %d voters would be reachable to elect a leader: there is no answer from %s: start or remove those first",
			voters(next), strings.Join(silent, ", "))
	}
	return err
}

// candidate finds out what is known of a master that is to be added, on the leader; its ID is empty when nothing is.
func (e *Elector) candidate(p election.Peer) (r *hraft.Raft, known hraft.Server, err error) {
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

// stillThere is an error if the master that is to have moved answers where it was: then two have its id.
func (e *Elector) stillThere(ctx context.Context, p election.Peer, was string) error {
	if p.ID == e.nodeID {
		return fmt.Errorf("raft: add master %s: two masters have this id: one at %s, and the leader at %s", p.ID, p.Address, was)
	}
	if e.env.Dial == nil {
		return nil
	}
	if other, err := probe(ctx, e.env.Dial, was, e.greet); err == nil && other.Node == p.ID {
		return fmt.Errorf("raft: add master %s: two masters have this id: one at %s, and one that still answers at %s", p.ID, p.Address, was)
	}
	return nil
}

// wouldJoin is an error if who is at the address of a new master is another one, or of another cluster. Nobody may be there yet.
func (e *Elector) wouldJoin(ctx context.Context, p election.Peer) error {
	if e.env.Dial == nil {
		return nil
	}
	other, err := probe(ctx, e.env.Dial, p.Address, e.greet)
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

// AddNonVoter implements election.NonVoters. Add makes such a master a voter later. It does not wait until the master has caught up.
func (e *Elector) AddNonVoter(ctx context.Context, p election.Peer) error {
	r, known, err := e.candidate(p)
	switch {
	case err != nil:
		return err
	case known.ID == "":
	case known.Suffrage == hraft.Voter:
		return fmt.Errorf("raft: add master %s without a vote: it is a member with a vote, at %s; remove it first", p.ID, known.Address)
	case string(known.Address) != p.Address:
		return fmt.Errorf("raft: add master %s without a vote: it is a member at %s; remove it first", p.ID, known.Address)
	}
	if err := e.wouldJoin(ctx, p); err != nil {
		return err
	}
	return e.wait(ctx, func() hraft.Future { return r.AddNonvoter(hraft.ServerID(p.ID), hraft.ServerAddress(p.Address), 0, 0) })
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
	if voters(left) == 0 {
		return fmt.Errorf("raft: remove master %s: it is the last voter", id)
	}
	if err := e.lasting(ctx, r, left); err != nil {
		return fmt.Errorf("raft: remove master %s: %w", id, err)
	}
	return e.wait(ctx, func() hraft.Future { return r.RemoveServer(hraft.ServerID(id), 0, 0) })
}

// Transfer implements election.Transferer. The master must have a vote.
func (e *Elector) Transfer(ctx context.Context, id string) error {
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
		return e.transfer(ctx, func(r *hraft.Raft) hraft.Future { return r.LeadershipTransferToServer(s.ID, s.Address) })
	}
	return fmt.Errorf("raft: transfer leadership to master %q: it is not in the configuration", id)
}

func (e *Elector) transfer(ctx context.Context, begin func(*hraft.Raft) hraft.Future) error {
	r, err := e.library()
	if err != nil {
		return err
	}
	if err := e.wait(ctx, func() hraft.Future { return begin(r) }); err != nil {
		return fmt.Errorf("raft: transfer leadership: %w", err)
	}
	return nil
}

// TakeSnapshot implements election.Snapshotter.
func (e *Elector) TakeSnapshot(ctx context.Context) error {
	r, err := e.library()
	if err != nil {
		return err
	}
	if err := e.wait(ctx, func() hraft.Future { return r.Snapshot() }); err != nil && !errors.Is(err, hraft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}
