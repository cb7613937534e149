package raft

import (
	"bytes"
	"path/filepath"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/meros-project/meros/internal/storage/boltfile"
)

func TestStoreLogs_OneSealedTransactionInTheLibrarysFormat(t *testing.T) {
	t.Parallel()
	entry := func(index, term uint64) *hraft.Log {
		return &hraft.Log{Index: index, Term: term, Type: hraft.LogNoop, Data: bytes.Repeat([]byte{byte(index)}, 9000), AppendedAt: time.Unix(1e9, 5)}
	}
	stored := func(s *boltStore) (values []string) {
		require.NoError(t, databaseOf(s.lib).View(func(tx *bbolt.Tx) error {
			return tx.Bucket([]byte(logsBucket)).ForEach(func(key, value []byte) error {
				values = append(values, string(key)+string(value))
				return nil
			})
		}))
		return values
	}
	ours, err := openBolt(filepath.Join(t.TempDir(), "raft.db"))
	require.NoError(t, err)
	library, err := openBolt(filepath.Join(t.TempDir(), "raft.db"))
	require.NoError(t, err)
	defer library.Close()

	for _, logs := range [][]*hraft.Log{{entry(1, 1), entry(2, 1)}, {entry(2, 2), entry(3, 2), entry(3, 3)}} {
		before, err := boltfile.LastTransaction(ours.file)
		require.NoError(t, err)
		require.NoError(t, ours.StoreLogs(logs))
		after, err := boltfile.LastTransaction(ours.file)
		require.NoError(t, err)
		require.Equal(t, before+1, after)
		require.NoError(t, library.lib.StoreLogs(logs))
	}
	require.Equal(t, stored(library), stored(ours))

	require.NoError(t, ours.Close())
	require.Error(t, ours.StoreLog(entry(4, 3)))
	found, err := readInventory(ours.path)
	require.NoError(t, err)
	require.True(t, found.sealed)
	require.Equal(t, found.entries, ours.inventory.entries)
	require.Equal(t, found.digest, ours.inventory.digest)
}
