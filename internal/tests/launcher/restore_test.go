package launcher_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/hold"
)

// restoreSnapshot restarts the only node with a log that is made from a snapshot.
func restoreSnapshot(t *testing.T, c *clustertest.Cluster, path, logDir string) {
	saved, state, err := master.TakeUp(path, false)
	require.NoError(t, err)
	_, err = raft.Seed(raft.Config{Dir: logDir, Cluster: saved.Cluster}, c.Masters()[0], saved.Index, state)
	require.NoError(t, err)
	c.Restart(0)
	testenv.Eventually(t, "the cluster resumes", func() bool { return c.Node(0).Master().Resume(t.Context(), hold.Resumption{Confirmed: true}) == nil })
}

// The launcher recognizes a restore by itself, and takes over tasks that began after the snapshot.
func TestDurable_RestoredSnapshotRunsNoRunningTaskAgain(t *testing.T) {
	testenv.Integration(t) // it waits 15 s for slaves
	t.Parallel()
	dir, ctx, logDir, restoredDir := sharedDir(t), t.Context(), t.TempDir(), t.TempDir()
	c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) { cfg.Raft.Dir = logDir }})
	run := func() (*launcher.Launcher, func()) { return runLauncherAs(t, c, store.InCluster(), true) }
	until := func(file string) string { return "until [ -e " + dir + "/" + file + " ]; do sleep 0.05; done" }
	counted := func(id string, after ...string) launcher.Task {
		return script(id, "echo run >>"+dir+"/"+id+"; "+until("end"), after...)
	}
	l, stop := run()
	require.NoError(t, l.Enqueue(ctx, script("gate", until("open")), counted("known", "gate")))

	backup, err := os.Create(filepath.Join(t.TempDir(), "backup"))
	require.NoError(t, err)
	require.NoError(t, errors.Join(c.Node(0).Master().Save(ctx, backup), backup.Close()))
	require.NoError(t, os.WriteFile(dir+"/open", nil, 0o644))
	require.NoError(t, l.Enqueue(ctx, counted("later")))
	for _, id := range []string{"known", "later"} {
		testenv.Eventually(t, id+" runs", func() bool { _, err := os.Stat(dir + "/" + id); return err == nil })
	}
	stop()
	c.Kill(0)

	logDir = restoredDir
	restoreSnapshot(t, c, backup.Name(), logDir)

	l, _ = run()
	_, err = l.Wait(ctx, "gate")
	require.NoError(t, err)
	_, err = l.Lookup(ctx, "later")
	require.ErrorIs(t, err, launcher.ErrUnknownTask)
	require.NoError(t, l.Enqueue(ctx, counted("later")))
	require.NoError(t, os.WriteFile(dir+"/end", nil, 0o644))
	for _, id := range []string{"known", "later"} {
		r, err := l.Wait(ctx, id)
		require.NoError(t, errors.Join(err, r.Err()))
		runs, err := os.ReadFile(dir + "/" + id)
		require.NoError(t, err)
		require.Equal(t, "run\n", string(runs), id)
	}
}

// A launcher that keeps running notices both restores of one snapshot. The slave accepts the second
// one, although it has seen an election since the first.
func TestDurable_SnapshotRestoredTwice(t *testing.T) {
	testenv.Integration(t) // it waits 15 s for slaves
	t.Parallel()
	ctx, logDir, restoredDirs := t.Context(), t.TempDir(), []string{t.TempDir(), t.TempDir()}
	c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) { cfg.Raft.Dir = logDir }})
	l, _ := runLauncherAs(t, c, store.InCluster(), true)
	finish := func(id string) {
		require.NoError(t, l.Enqueue(ctx, script(id, "true")))
		r, err := l.Wait(ctx, id)
		require.NoError(t, errors.Join(err, r.Err()))
	}
	finish("before")
	backup, err := os.Create(filepath.Join(t.TempDir(), "backup"))
	require.NoError(t, err)
	require.NoError(t, errors.Join(c.Node(0).Master().Save(ctx, backup), backup.Close()))

	var restoredAt time.Time
	for _, dir := range restoredDirs {
		c.Kill(0)
		c.Restart(0)
		require.NoError(t, l.Enqueue(ctx, script("later", "true")))
		testenv.Eventually(t, "the restores are a second apart", func() bool { return time.Since(restoredAt) > time.Second })
		c.Kill(0)
		logDir = dir
		restoreSnapshot(t, c, backup.Name(), logDir)
		restoredAt = time.Now()
		testenv.Eventually(t, "the launcher has read the restored store", func() bool {
			_, err := l.Lookup(ctx, "later")
			return errors.Is(err, launcher.ErrUnknownTask)
		})
	}
	finish("after")
}
