package node_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// rename gives the replicas at these positions another host, and stops all.
func (all replicas) rename(host string, positions ...int) (names []string) {
	names = slices.Clone(all[0].cfg.Masters)
	for _, i := range positions {
		names[i] = strings.Replace(names[i], "127.0.0.1", host, 1)
	}
	for i, r := range all {
		r.stop().cfg.Masters = names
		r.cfg.Advertise = names[i]
	}
	return names
}

func (all replicas) awaitVoters(names []string) {
	testenv.Eventually(all[0].t, "the voters are the listed names", func() bool {
		members, err := all.leader().Members(all[0].t.Context())
		missing := slices.ContainsFunc(names, func(name string) bool {
			return !slices.ContainsFunc(members, func(m election.Member) bool { return m.Address == name && m.Voter })
		})
		return err == nil && len(members) == len(names) && !missing
	})
}

// followRenameAdvice starts a renamed replica, and gives all the former names that its refusal prints.
func (all replicas) followRenameAdvice(renamed *replica) {
	err := renamed.start().outcome()
	require.ErrorContains(renamed.t, err, "--former-masters")
	former := regexp.MustCompile(`--former-masters (\S+)`).FindStringSubmatch(err.Error())[1]
	for _, r := range all {
		r.stop().cfg.FormerMasters = strings.Split(former, ",")
	}
}

func TestReplicas_AllAreRenamed(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t)
	for _, r := range all {
		r.cfg.NoSlave, r.cfg.Slave.Isolators = false, []string{"process"}
	}
	all.start()
	require.NoError(t, countWords.Submit(bounded(t), all[0].jobs, "job", "one two"))
	join := all[0].token(pki.TokenSpec{Join: true, Groups: []string{access.GroupSlave}})
	worker := pki.Config{Dir: t.TempDir(), Token: join, Address: "127.0.0.1:1"}
	_, err := pki.Open(bounded(t), worker)
	require.NoError(t, err)

	all[1].cfg.FormerMasters = []string{all[1].cfg.Advertise} // without the others it is still refused
	names := all.rename("127.0.0.2", 0, 1, 2)
	all.followRenameAdvice(all[1])
	all.start().awaitVoters(names)

	for _, r := range all {
		r.stop().cfg.FormerMasters = nil
	}
	all.start()
	words, err := countWords.Wait(bounded(t), all[2].jobs, "job")
	require.NoError(t, err)
	require.Equal(t, 2, words)

	// A worker is given one new name, and learns the others.
	creds, err := pki.Open(bounded(t), worker)
	require.NoError(t, err)
	stop := run(t, newNode(t, meros.Config{NoMaster: true, Credentials: creds, Masters: names[:1]}))
	testenv.Eventually(t, "the worker knows the new names", func() bool { return slices.Contains(creds.Masters(), names[2]) })
	require.NoError(t, creds.Renew(bounded(t)))
	require.NoError(t, stop())
}

func TestReplicas_TheCertificateOfARenamedOneIsRevokedWithIt(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t).start()
	all[0].token(pki.TokenSpec{Join: true, Principal: "a"}) // so the authority is stored
	renamed := all[2]
	names := all.rename("127.0.0.3", 2)
	all.followRenameAdvice(renamed)
	all.start().awaitVoters(names)

	peer, _ := renamed.asCaller()
	require.NoError(t, renamed.wipe().start().outcome())
	testenv.Eventually(t, "the lost directory's certificate is revoked", func() bool {
		id, err := ca.Open(filepath.Join(all[0].cfg.Dir, "master", "pki"), nil)
		require.NoError(t, err)
		state, _ := id.State()
		_, revoked := state.Revoked[ca.ReplicaSubject(peer).ID]
		return revoked
	})
}

func TestReplicas_ARefusedDirectoryGetsAdviceThatHelps(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t)
	names := all.rename("127.0.0.2", 1)
	all.start().awaitVoters(names)
	for _, r := range all {
		r.stop()
	}

	// Two replicas' volumes are mixed up.
	all[1].cfg.Dir = all[2].cfg.Dir
	require.ErrorContains(t, all[1].start().outcome(), "Start "+names[2]+" with this directory")

	// A renamed replica's log cannot be read for now.
	all.rename("127.0.0.3", 0)
	log := filepath.Join(all[0].cfg.Dir, "master", "raft.db")
	require.NoError(t, os.Rename(log, log+".away"))
	require.NoError(t, os.Mkdir(log, 0o700))
	err := all[0].start().outcome()
	require.ErrorContains(t, err, "read the members from the log")
	require.NotContains(t, err.Error(), "empty directory")
}

// The copy has the original's CA, and its stored contacts are the original's masters.
func TestReplicas_ACopyFromASnapshotKeepsToItself(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	original := newReplicas(t).start()
	original[0].token(pki.TokenSpec{Join: true, Principal: "a"})
	snapshot := saveSnapshot(t, original.leader())

	staging := newReplicas(t)
	for _, r := range staging {
		r.cfg.Secret = secondSecret
	}
	credentials := os.DirFS(filepath.Join(original[0].cfg.Dir, "master", "pki"))
	require.NoError(t, os.CopyFS(filepath.Join(staging[0].restore(snapshot), "pki"), credentials))
	staging[0].start().awaitLog("serving")
	admin, err := pki.RecoverAdmin(bounded(t), filepath.Join(staging[0].cfg.Dir, "master", "pki"), "admin")
	require.NoError(t, err)
	require.Contains(t, admin, staging[0].cfg.Advertise)
	login, err := pki.Open(bounded(t), pki.Config{Dir: t.TempDir(), Token: admin})
	require.NoError(t, err)
	require.Equal(t, staging[0].cfg.Masters[:1], login.Masters(), "the original would accept this login")
	staging[0].stop()
	staging.start().awaitVoters(staging[0].cfg.Masters)
	original.awaitVoters(original[0].cfg.Masters)

	// A replica of an older release still asks the original.
	peer, caller := staging[1].asCaller()
	asReplica := new(access.Checker).Context(bounded(t), caller, "", "")
	require.ErrorContains(t, original.leader().AddMember(asReplica, peer), "in its list of masters")
}
