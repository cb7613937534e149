package node_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/hold"
)

// A replica starts once without its master's volume, and restores itself. Its slave follows that
// restore. Then the volume returns, with a secret that no backup has.
func TestRestore_IntactClusterReturns(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all, opts := selfRestoring(t)
	r := all[0]
	r.cfg.NoSlave, r.cfg.Slave.Isolators = false, []string{"process"}
	token := all.start()[0].token(adminToken)
	all.backUp()
	place := r.stop().cfg
	r.cfg.Backups, r.cfg.RestoreKeyFile = master.Backups{}, ""
	setSecret(t, all.start().leader())
	r.stop().cfg = place

	volume := filepath.Join(r.cfg.Dir, "master")
	require.NoError(t, os.Rename(volume, volume+".away"))
	all.start().backUp()
	require.Empty(t, all.leader().Secrets())
	r.stop()
	require.NoError(t, os.RemoveAll(volume))
	require.NoError(t, os.Rename(volume+".away", volume))
	r.start().awaitText("/problems", token, "meros backup create")

	opts.Backup = all.backUp().ID
	r.stop()
	require.NoError(t, os.Rename(volume, volume+".former"))
	r.mustRestore(opts)
	requireReadableSecret(t, all.start().leader())
}

// The second master is given a token of the restored cluster, but has kept its directory.
func TestRestore_FormerMasterWithATokenDoesNotStart(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := plainMasters(t, 2)
	opts, first, second := all.withBackups(), all[0], all[1]
	pkiDir := func(r *replica) string { return filepath.Join(r.cfg.Dir, "master", "pki") }
	start := func(r *replica, token string) *replica {
		r.cfg.Masters = nil
		r.cfg.Credentials = openCredentials(t, pki.Config{Dir: pkiDir(r), Address: r.cfg.Advertise, Token: token})
		return r.start()
	}
	awaitMasters := func(n int) {
		testenv.Eventually(t, "the CA lists the masters", func() bool {
			state, _ := first.identity().State()
			return len(state.Masters) == n
		})
	}
	tokens, err := pki.Init(pki.InitConfig{Dir: pkiDir(first), Address: first.cfg.Advertise})
	require.NoError(t, err)
	require.NoError(t, start(first, "").outcome())
	require.NoError(t, start(second, tokens.Master).outcome())
	awaitMasters(2)
	require.NoError(t, start(second.stop(), tokens.Master).outcome(), "a member restarts with its token")
	all.backUp()

	second.stop()
	first.wipe().cfg.Credentials = nil
	start(second, tokens.Master)
	testenv.Eventually(t, "it starts although no master answers", func() bool { return second.node.Master() != nil })
	second.stop()

	first.mustRestore(opts)
	require.NoError(t, start(first, "").outcome())
	token := first.token(pki.TokenSpec{Join: true, Groups: []string{access.GroupMaster}})
	require.ErrorContains(t, start(second, token).outcome(), "from before a restore")

	require.NoError(t, all[:1].leader().Resume(bounded(t), hold.Resumption{Confirmed: true}))
	testenv.Eventually(t, "the former master is revoked", func() bool { return first.identity().Revoked(second.identity().Leaf()) })
	for range 2 { // the second start must not spend the token on a certificate for the old log
		require.ErrorIs(t, start(second, token).outcome(), pki.ErrRevoked)
	}
	require.NoError(t, start(second.wipe(), token).outcome())
}

// With DynamicUser, /var/lib/NAME is a link to private/NAME. Only the link was moved.
func TestRestore_LogInSystemdsPrivateDirectory(t *testing.T) {
	t.Parallel()
	all := plainMasters(t, 1)
	opts, r := all.withBackups(), all[0]
	all.start().backUp()
	private := filepath.Join(r.stop().cfg.Dir, "private", "master")
	require.NoError(t, os.Mkdir(filepath.Dir(private), 0o700))
	require.NoError(t, os.Rename(filepath.Join(r.cfg.Dir, "master"), private))
	_, err := meros.Restore(bounded(t), r.cfg, opts)
	require.ErrorContains(t, err, private)
}
