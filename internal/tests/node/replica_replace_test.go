package node_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
)

func TestReplicas_ReplacedOneAtATime(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := slices.Concat(newReplicas(t), newReplicas(t)[:2])
	names := slices.Concat(all[0].cfg.Masters, all[3].cfg.Masters[:2])
	for _, r := range all {
		r.cfg.Masters = names
	}
	leader, first := all.start().stopFollower()
	second := all[slices.IndexFunc(all, func(r *replica) bool { return r != first && r.node.Master() != leader })]

	// A removal by a master leaves what an interrupted replacement leaves.
	peer, caller := first.asCaller()
	require.NoError(t, leader.RemoveMember(new(access.Checker).Context(bounded(t), caller, "", ""), peer.ID))
	second.wipe().start().awaitLog(peer.Address + " has no vote yet, and masters are replaced one at a time")
	require.NoError(t, first.wipe().start().outcome())
	require.NoError(t, second.outcome())

	// No replacement waits for a name that an operator has removed.
	id := first.stop().raftID()
	require.NoError(t, all.leader().RemoveMember(bounded(t), id))
	require.NoError(t, second.wipe().start().outcome())
}

func TestReplicas_ReplacementWaitsForANewlyListedName(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	old, added := newReplicas(t).start(), newReplicas(t)[0]
	token := old[0].token(adminToken)
	names := append(slices.Clone(old[0].cfg.Masters), added.cfg.Advertise)
	for _, r := range old {
		r.cfg.Masters = names
		require.NoError(t, r.stop().start().outcome())
	}
	leader, lost := old.stopFollower()
	leading := old[slices.IndexFunc(old, func(r *replica) bool { return r.node.Master() == leader })]

	lost.wipe().start().awaitLog(added.cfg.Advertise + " has no vote yet")
	leading.awaitText("/problems", token, "replica-missing")
	leading.awaitText("/problems", token, "master-unreachable")

	added.cfg.Masters = names
	require.NoError(t, added.start().outcome())
	require.NoError(t, lost.outcome())
}
