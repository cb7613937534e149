package raft

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/datadir"
)

type brokenSnapshot struct{}

var errBroken = errors.New("the state cannot be read")

func (brokenSnapshot) WriteTo(io.Writer) (int64, error) { return 0, errBroken }
func (brokenSnapshot) Release()                         {}

// A log that begins with a state goes on from it, with masters that are added later.
func TestSeed_RestoresState(t *testing.T) {
	t.Parallel()
	w := &testCluster{t: t, net: newMemNet()}
	dir := filepath.Join(t.TempDir(), "seeded")
	self, err := Seed(Config{Dir: dir, Cluster: "meros"}, "m0:1", 40, ledgerSnapshot{reign: 7, text: "a\nb"})
	require.NoError(t, err)
	require.Equal(t, election.Peer{ID: datadir.DeriveID("m0:1"), Address: "m0:1"}, self)
	for range 2 { // and after a restart
		first := w.start("m0:1", dir, nil)
		_, term := w.leader(first)
		require.Greater(t, term.Reign(), uint64(7))
		_, err = propose(term, "c")
		require.NoError(t, err)
		second := w.start("m1:1", t.TempDir(), newMemDisk(), joins)
		require.NoError(t, first.Add(context.Background(), second.self()))
		w.settle("c", first, second)
		require.Contains(t, second.state.text(), "a\nb\nc")
		require.GreaterOrEqual(t, first.raft.LastIndex(), uint64(42))
		require.NoError(t, first.Remove(context.Background(), second.nodeID))
		second.stop()
		first.stop()
	}
}

// A cluster that begins with a saved state has the identity of the one that it was saved from, and not its log. A master of the old one, which is added
// while it is away and comes back with its directory, is left alone all the same.
func TestSeed_IgnoresOldCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &testCluster{t: t, net: newMemNet()}
		old := w.start("m0:1", t.TempDir(), newMemDisk())
		_, term := w.leader(old)
		_, err := propose(term, "old")
		require.NoError(t, err)
		old.stop()
		dir := t.TempDir()
		_, err = Seed(Config{Dir: dir}, "m1:1", 3, ledgerSnapshot{reign: 1, cluster: "m0:1"})
		require.NoError(t, err)
		for range 3 { // so that its terms are later ones than the old cluster's
			first := w.start("m1:1", dir, nil)
			w.leader(first)
			first.stop()
		}
		first := w.start("m1:1", dir, nil)
		_, ours := w.leader(first)
		require.Equal(t, old.state.identity(), first.state.identity())
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		require.ErrorIs(t, first.Add(ctx, election.Peer{ID: old.nodeID, Address: old.addr}), context.DeadlineExceeded)
		again := w.start(old.addr, old.dir, old.disk)
		_, theirs := w.leader(again)
		time.Sleep(time.Minute)
		for m, term := range map[*master]election.Term{first: ours, again: theirs} {
			_, err = propose(term, "of "+m.addr)
			require.NoError(t, err)
		}
		require.Equal(t, "of m1:1", first.state.text())
		require.Equal(t, "old\nof m0:1", again.state.text())
		again.stop()
		first.stop()
	})
}

// Only an empty directory is seeded and only wholly so.
func TestSeed_NeedsEmptyDirectory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		cfg := Config{Dir: dir}
		for want, seed := range map[string]func() error{
			"host:port":        func() error { _, err := Seed(cfg, "nowhere", 1, ledgerSnapshot{}); return err },
			"must be positive": func() error { _, err := Seed(cfg, "m0:1", 0, ledgerSnapshot{}); return err },
			"Config.NodeID":    func() error { _, err := Seed(Config{Dir: dir, NodeID: "a b"}, "m0:1", 1, ledgerSnapshot{}); return err },
		} {
			require.ErrorContains(t, seed(), want)
			left, err := os.ReadDir(dir)
			require.NoError(t, err)
			require.Empty(t, left)
		}
		_, err := Seed(cfg, "m0:1", 1, brokenSnapshot{})
		require.ErrorIs(t, err, errBroken)
		require.ErrorContains(t, runOnce(t, dir, "m0:1"), "was interrupted")
		_, err = Seed(cfg, "m0:1", 1, ledgerSnapshot{})
		require.ErrorContains(t, err, "is not empty")
		require.NoError(t, os.RemoveAll(dir))
		_, err = Seed(cfg, "m0:1", 1, ledgerSnapshot{})
		require.NoError(t, err)
		require.NoError(t, runOnce(t, dir, "m0:1"))
	})
}

// A directory that cannot be looked into may have everything.
func TestSeed_UnreadableDirectory(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(dir, nil, 0o600))
	_, recovering := RecoverQuorum(t.Context(), Config{Dir: dir}, nil)
	for _, err := range []error{runOnce(t, dir, "m0:1"), recovering} {
		require.ErrorIs(t, err, syscall.ENOTDIR)
		require.NotContains(t, err.Error(), "empty the directory")
	}
}
