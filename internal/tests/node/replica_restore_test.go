package node_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/access/pki"
)

func saveSnapshot(t *testing.T, leader *master.Master) (path string) {
	var content bytes.Buffer
	require.NoError(t, leader.Save(bounded(t), &content))
	path = filepath.Join(t.TempDir(), "snapshot")
	require.NoError(t, os.WriteFile(path, content.Bytes(), 0o600))
	return path
}

// restore does what meros snapshot restore does, in an emptied directory.
func (r *replica) restore(path string) (masterDir string) {
	saved, state, err := master.TakeUp(path, false)
	require.NoError(r.t, err)
	defer state.Release()
	masterDir = filepath.Join(r.wipe().cfg.Dir, "master")
	_, err = raft.Seed(raft.Config{Dir: masterDir, Cluster: saved.Cluster}, r.cfg.Advertise, saved.Index, state)
	require.NoError(r.t, err)
	return masterDir
}

func TestReplicas_RestoreNeedsTheCredentials(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t).start()
	first := all[0]
	token := first.token(adminToken)
	first.token(pki.TokenSpec{Join: true, Principal: "a"}) // so the authority is stored
	snapshot := saveSnapshot(t, all.leader())
	backup := filepath.Join(t.TempDir(), "pki")
	require.NoError(t, os.Rename(filepath.Join(first.stop().cfg.Dir, "master", "pki"), backup))
	restoreAll := func() string {
		for _, r := range all {
			r.wipe()
		}
		return first.restore(snapshot)
	}

	dir := restoreAll()
	all[1].start()
	all[2].start()
	credentials := filepath.Join(dir, "pki")
	require.ErrorContains(t, first.start().outcome(), "put them back in "+credentials)
	require.NoDirExists(t, credentials)
	require.NoError(t, os.Rename(backup, credentials))
	first.start()
	for _, r := range all {
		require.NoError(t, r.outcome())
		r.awaitText("/access/whoami", token, "admin")
	}

	// Without a backup, the operator asks for a new authority as the error advises.
	marker := filepath.Join(restoreAll(), "secured")
	require.ErrorContains(t, first.start().outcome(), "delete "+marker)
	require.NoError(t, os.Remove(marker))
	all.start()[2].awaitText("/access/whoami", first.token(adminToken), "admin")
}

func TestReplicas_RestoreWithRevokedCredentials(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := newReplicas(t).start()
	token := all[0].token(adminToken)
	setSecret(t, all.leader())
	_, lost := all.stopFollower()
	replaced, backup := lost.identity().Leaf(), filepath.Join(t.TempDir(), "pki")
	require.NoError(t, os.Rename(filepath.Join(lost.cfg.Dir, "master", "pki"), backup))
	require.NoError(t, lost.wipe().start().outcome())
	testenv.Eventually(t, "the lost certificate is revoked", func() bool { return lost.identity().Revoked(replaced) })
	snapshot := saveSnapshot(t, all.leader())

	all.wipe()
	require.NoError(t, os.Rename(backup, filepath.Join(lost.restore(snapshot), "pki")))
	select {
	case <-lost.start().done:
	case <-bounded(t).Done():
	}
	require.ErrorContains(t, lost.stop().err, "keep its directory and start it again")
	for _, r := range all.start() {
		r.awaitText("/access/whoami", token, "admin")
	}
	requireReadableSecret(t, all.leader())
}

func TestReplicas_RestoreOfAPlainClusterGetsAnAuthority(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	r := newReplicas(t)[0]
	r.cfg.Masters = r.cfg.Masters[:1]
	r.cfg.Listen = r.cfg.Advertise
	r.cfg.Secret = ""
	r.restore(saveSnapshot(t, replicas{r}.start().leader()))
	r.cfg.Secret = firstSecret
	require.NoError(t, r.start().outcome())
}
