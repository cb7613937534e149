package node_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

func TestReplicas_GrowFromThreeToFive(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	old, added := newReplicas(t).start(), newReplicas(t)[:2]
	token := old[0].token(adminToken)
	names := slices.Concat(old[0].cfg.Masters, added[0].cfg.Masters[:2])
	for _, r := range added { // a platform may start them before it restarts the others
		r.cfg.Masters = names
		r.start()
	}
	for _, r := range old {
		r.cfg.Masters = names
		require.NoError(t, r.stop().start().outcome())
	}
	for _, r := range added {
		require.NoError(t, r.outcome())
	}

	// Five voters survive the loss of two directories at once.
	replicas{old[0].wipe(), old[1].wipe()}.start()
	old[0].awaitText("/access/whoami", token, "admin")
	members, err := slices.Concat(old, added).leader().Members(t.Context())
	require.NoError(t, err)
	require.Equal(t, 5, countVoters(members))
}

// stopFollower returns the leader, once it has stored the authority, and a stopped follower.
func (all replicas) stopFollower() (*master.Master, *replica) {
	all[0].token(pki.TokenSpec{Join: true, Principal: "a"})
	leader := all.leader()
	i := slices.IndexFunc(all, func(r *replica) bool { return r.node.Master() != leader })
	return leader, all[i].stop()
}

// asCaller returns a replica's Raft identity, and the principal that its certificate proves.
func (r *replica) asCaller() (election.Peer, access.Principal) {
	peer := election.Peer{ID: r.raftID(), Address: r.cfg.Advertise}
	subject := ca.ReplicaSubject(peer)
	return peer, access.Principal{Name: subject.Principal, Groups: subject.Groups, Credential: "certificate " + subject.ID}
}

func TestReplicas_ARevokedNameIsBarred(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	leader, r := newReplicas(t).start().stopFollower()
	peer, caller := r.asCaller()
	certificate := ca.ReplicaSubject(peer).ID
	require.ErrorIs(t, leader.RevokeCertificate(bounded(t), certificate), &offer.Refusal{Reason: offer.ReasonInUse})

	// A removal by a master neither revokes nor bars.
	asReplica := new(access.Checker).Context(bounded(t), caller, "", "")
	require.NoError(t, leader.RemoveMember(asReplica, peer.ID))
	testenv.Eventually(t, "the certificate is revoked", func() bool { return leader.RevokeCertificate(t.Context(), certificate) == nil })
	require.ErrorContains(t, r.wipe().start().outcome(), "meros members --add "+peer.Address)
}

// A replica that waits for its vote keeps asking, and its certificate outlives its removal by a moment.
func TestReplicas_ARemovedOneCannotAddItself(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	leader, r := newReplicas(t).start().stopFollower()
	peer, caller := r.asCaller()
	require.NoError(t, leader.RemoveMember(bounded(t), peer.ID))
	asReplica := new(access.Checker).Context(bounded(t), caller, "", "")
	require.ErrorContains(t, leader.AddMember(asReplica, peer), "an operator has removed")
}

// A platform may fill the volumes of new replicas from a snapshot of the first.
func TestReplicas_ACopyOfTheSoleMasterIsRefused(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t)
	first, second := all[0], all[1]
	first.cfg.Masters = first.cfg.Masters[:1]
	require.NoError(t, first.start().outcome())
	original := os.DirFS(filepath.Join(first.stop().cfg.Dir, "master"))
	require.NoError(t, os.CopyFS(filepath.Join(second.cfg.Dir, "master"), original))
	require.ErrorContains(t, second.start().outcome(), "belongs to the sole master at "+first.cfg.Advertise)
}

// Emptying the other two would lose the quorum, and the entries that only they have.
func TestReplicas_ThreePlainMastersMustShrinkFirst(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t)
	for _, r := range all {
		r.cfg.Secret, r.cfg.Listen = "", r.cfg.Advertise
	}
	for _, r := range all.start() {
		secured := r.stop().cfg
		secured.Secret = firstSecret
		requireRefusedUnchanged(t, secured, "remove all masters but the first")
	}

	all.start()
	for _, r := range all[1:] {
		testenv.Eventually(t, "the master is removed", func() bool {
			_ = all.leader().RemoveMember(bounded(t), r.raftID()) // the leader may change meanwhile
			members, _ := all[0].node.Master().Members(t.Context())
			return !slices.ContainsFunc(members, func(m election.Member) bool { return m.Address == r.cfg.Advertise })
		})
		r.wipe()
	}
	id := all[0].stop().raftID()
	for _, r := range all {
		r.cfg.Secret = firstSecret
	}
	all.start()[2].awaitText("/members", all[1].token(adminToken), id)
}

// A platform that scales up again starts a removed replica with its old volume.
func TestReplicas_RemovedWhileDownLearnsOfIt(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	leader, removed := newReplicas(t).start().stopFollower()
	require.NoError(t, leader.RemoveMember(bounded(t), removed.raftID()))
	for range 6 { // the first master that it asks is random, and may be itself
		err := removed.start().outcome()
		require.ErrorIs(t, err, pki.ErrRevoked)
		require.ErrorContains(t, err, "meros members --add "+removed.cfg.Advertise)
	}
}
