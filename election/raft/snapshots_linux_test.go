package raft

import (
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	hraft "github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/testutil/disktest"
)

func requireNoSnapshots(t *testing.T, dir string) {
	entries, err := os.ReadDir(filepath.Join(dir, snapshotsDir))
	require.NoError(t, err)
	require.Empty(t, entries)
}

func TestSnapshots_CommitsGoOnAfterOneThatDoesNotFit(t *testing.T) {
	d := disktest.New(t)
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a finalizer would close a leaked file
	w := &testCluster{t: t, net: newMemNet()}
	n := w.start("m0:1", d.Path("master"), nil, func(c *Config) { c.Bootstrap = []election.Peer{{Address: "m0:1"}} })
	_, term := w.leader(n)
	n.state.mu.Lock()
	n.state.entries = []string{strings.Repeat("x", 20<<20)}
	n.state.mu.Unlock()

	require.ErrorContains(t, n.TakeSnapshot(t.Context()), "no space left")

	requireNoSnapshots(t, n.dir)
	for range 20 {
		_, err := propose(term, strings.Repeat("y", 100<<10))
		require.NoError(t, err)
	}
	n.stop()
}

func TestSnapshots_FullDisk(t *testing.T) {
	d := disktest.New(t)
	dir := d.Path("master")
	store, err := openSnapshots(dir, hclog.NewNullLogger(), func(error) {})
	require.NoError(t, err)
	_, transport := hraft.NewInmemTransport("")
	create := func() (hraft.SnapshotSink, error) { return store.Create(1, 9, 4, hraft.Configuration{}, 1, transport) }

	t.Run("Close", func(t *testing.T) {
		sink, err := create()
		require.NoError(t, err)
		_, err = sink.Write(make([]byte, 20<<20))
		require.ErrorIs(t, err, unix.ENOSPC)

		require.ErrorIs(t, sink.Close(), unix.ENOSPC)

		requireNoSnapshots(t, dir)
		d.WriteBack(t)
		require.NoError(t, os.WriteFile(d.Path("other"), make([]byte, 4<<20), 0o600))
		runtime.KeepAlive(sink)
	})
	t.Run("Create", func(t *testing.T) {
		require.NoError(t, os.WriteFile(d.Path("block"), make([]byte, 4096), 0o600))
		d.Fill(t)
		defer d.Free(t)
		require.NoError(t, os.Remove(d.Path("block"))) // room for the directory, but not for the metadata
		d.WriteBack(t)

		_, err := create()
		require.ErrorIs(t, err, unix.ENOSPC)
		requireNoSnapshots(t, dir)
	})
	t.Run("CancelAfterClose", func(t *testing.T) {
		sink, err := create()
		require.NoError(t, err)
		require.NoError(t, fsmSnapshot{s: ledgerSnapshot{reign: 7}}.Persist(sink))
		require.NoError(t, sink.Cancel())

		kept, err := verifySnapshots(dir)
		require.NoError(t, err)
		require.Len(t, kept, 1)
	})
}
