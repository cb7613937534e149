package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/election"
)

// Replace is Add for a master that has lost its data directory and runs with a new ID at a member's
// address. It removes that member only after it has fallen silent and p has answered there. It
// refuses while another replacement is in progress. It may be repeated.
//
// expected has the addresses that should all vote, if the caller knows them. No voter is removed while
// one of them has no vote, as after a replacement that was interrupted under this or an earlier leader.
func (e *Elector) Replace(ctx context.Context, p election.Peer, expected []string) error {
	servers := e.servers()
	i := slices.IndexFunc(servers, func(s hraft.Server) bool { return string(s.Address) == p.Address && string(s.ID) != p.ID })
	if i < 0 || e.env.Dial == nil {
		return e.Add(ctx, p)
	}
	old := string(servers[i].ID)
	fail := func(err error) error { return fmt.Errorf("raft: replace master %s at %s: %w", old, p.Address, err) }
	if !e.replacing.TryLock() {
		return fail(errors.New("another master is being replaced"))
	}
	defer e.replacing.Unlock()
	if servers[i].Suffrage == hraft.Voter {
		if err := checkAllVote(e.servers(), expected); err != nil {
			return fail(err)
		}
	}
	switch found, err := probePeer(ctx, e.env.Dial, p.Address, e.ownHello); {
	case err != nil:
		return fail(err)
	case found.Node != p.ID:
		return fail(fmt.Errorf("the master at that address has the id %s, not %s", found.Node, p.ID))
	}
	if err := e.checkNewMember(ctx, p); err != nil {
		return err
	}
	if err := e.checkReplaceable(ctx, servers[i].ID); err != nil {
		return fail(err)
	}
	// An abandoned removal could take effect after the next replacement has counted the voters.
	if err := e.Remove(context.WithoutCancel(ctx), old); err != nil {
		return err
	}
	e.log.Warn("replacing a master that has lost its data directory", "address", p.Address, "old", old, "new", p.ID)
	return e.Add(ctx, p)
}

func checkAllVote(servers []hraft.Server, addresses []string) error {
	for _, address := range addresses {
		votesThere := func(s hraft.Server) bool { return string(s.Address) == address && s.Suffrage == hraft.Voter }
		if !slices.ContainsFunc(servers, votesThere) {
			return fmt.Errorf("%s has no vote yet, and masters are replaced one at a time: start it, or take it off the list of masters", address)
		}
	}
	return nil
}

// checkReplaceable returns an error if a member still follows the log, or the others are no majority
// without it. A leader of two voters could otherwise remove the second and go on alone.
func (e *Elector) checkReplaceable(ctx context.Context, id hraft.ServerID) error {
	limited, cancel := context.WithTimeout(ctx, e.cfg.unresponsiveAfter())
	defer cancel()
	silent := func() bool { return e.health.silentLongerThan(e.cfg.HeartbeatTimeout/2, id, e.raft.CurrentTerm()) }
	switch err := e.awaitResponses(limited, e.raft, silent); {
	case errors.Is(err, context.DeadlineExceeded):
		return errors.New("it still answers the leader")
	case err != nil:
		return err
	}
	return e.checkQuorumReachable(ctx, e.raft, e.servers())
}
