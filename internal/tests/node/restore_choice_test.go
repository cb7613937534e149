package node_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
)

// The cluster of a restore that nobody resumed has written the backup with the highest epoch.
func TestRestore_AbandonedIsNotTheNewest(t *testing.T) {
	t.Parallel()
	all := plainMasters(t, 1)
	opts, r := all.withBackups(), all[0]
	older := opts
	older.Backup = all.start().backUp().ID
	setSecret(t, all.leader())
	all.backUp()
	r.stop()
	list, err := backup.List(t.Context(), opts.From)
	require.NoError(t, err)
	newest := list[len(list)-1]

	r.wipe().mustRestore(older)
	abandoned := all.start().backUp()
	_, err = meros.Restore(bounded(t), r.wipe().cfg, opts)
	require.ErrorContains(t, err, "on hold")
	require.ErrorContains(t, err, newest.ID)
	require.NoDirExists(t, r.cfg.Dir)

	opts.Backup = abandoned.ID
	r.mustRestore(opts)
	opts.Backup = newest.ID
	r.wipe().mustRestore(opts)
	requireReadableSecret(t, all.start().leader())
}

// A second loss during the hold needs no choice, because the first restore passed over nothing.
func TestRestore_AgainOnHold(t *testing.T) {
	t.Parallel()
	all := plainMasters(t, 1)
	opts, r := all.withBackups(), all[0]
	for range 2 {
		last := all.start().backUp()
		restored := r.wipe().mustRestore(opts)
		require.Equal(t, last.Series, restored.Backup.Series)
		require.Empty(t, restored.Warnings)
	}
}

// selfRestoring returns a sole replica that restores without a command.
func selfRestoring(t *testing.T) (replicas, master.RestoreOptions) {
	all := newReplicas(t)[:1]
	opts, r := all.withBackups(), all[0]
	r.cfg.Masters = r.cfg.Masters[:1]
	r.cfg.RestoreKeyFile = filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(r.cfg.RestoreKeyFile, opts.Key.Text(), 0o600))
	return all, opts
}

// Staging has production's names, place and key, and a secret of its own.
func TestRestore_WithoutCommandNeedsTheSecret(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all, opts := selfRestoring(t)
	r := all[0]
	awaitBackup := func(what string, wanted func(backup.Info) bool) {
		testenv.Eventually(t, what, func() bool {
			list, _ := backup.List(t.Context(), opts.From)
			return slices.ContainsFunc(list, wanted)
		})
	}
	all.start()
	awaitBackup("the scheduled backup", func(i backup.Info) bool { return i.Reason == "schedule" })
	first := all.backUp()
	production := r.stop().cfg

	r.cfg.Dir, r.cfg.Secret = t.TempDir(), secondSecret
	r.start().awaitLog("another secret")
	require.NoDirExists(t, filepath.Join(opts.From.String(), "restores"))

	r.stop().cfg = production
	r.cfg.Secret = firstSecret + "\n" + secondSecret
	all.start()
	awaitBackup("a backup follows the change of secret", func(i backup.Info) bool { return i.Reign > first.Reign })
	r.wipe().cfg.Secret = secondSecret
	view, _ := all.start().registry()
	require.EqualValues(t, first.ClusterID, view.ClusterID())
}

func TestRestoreKeyFile_MustFitAKey(t *testing.T) {
	t.Parallel()
	all, _ := selfRestoring(t)
	all.withBackups() // with another key
	require.ErrorContains(t, all[0].start().outcome(), "none of Backups.Keys")
}
