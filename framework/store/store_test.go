package store_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/store/storetest"
)

func open(t *testing.T, path string) *store.File {
	t.Helper()
	s, err := store.Open(path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func TestMemory(t *testing.T) {
	t.Parallel()
	storetest.Run(t, func(*testing.T) store.Store { return store.Memory() })
}

func TestFile(t *testing.T) {
	t.Parallel()
	storetest.Run(t, func(t *testing.T) store.Store { return open(t, filepath.Join(t.TempDir(), "state.db")) })
}

func TestAFileKeepsWhatWasAnswered(t *testing.T) {
	t.Parallel()
	ctx, path := context.Background(), filepath.Join(t.TempDir(), "state.db")
	s := open(t, path)
	_, err := store.Commit(ctx, s, store.Change{Key: "a", Value: []byte("1")}, store.Change{Key: "b", Value: []byte("2")})
	require.NoError(t, err)
	require.NoError(t, store.Delete(ctx, s, "b", store.Any))
	before, err := store.All(ctx, s, "")
	require.NoError(t, err)
	require.Len(t, before, 1)

	_, err = store.Open(path)
	require.ErrorContains(t, err, "another process has it open")
	require.NoError(t, s.Close())
	_, err = store.Get(ctx, s, "a")
	require.ErrorIs(t, err, store.ErrClosed)

	s = open(t, path)
	after, err := store.All(ctx, s, "")
	require.NoError(t, err)
	require.Equal(t, before, after)
	revision, err := store.Put(ctx, s, "b", nil, store.Absent)
	require.NoError(t, err)
	require.Equal(t, uint64(3), revision, "the deletion had the second")
}

func TestAFileThatIsNoneOrIsDamagedIsRefused(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "state.db")
	s, err := store.Open(path)
	require.NoError(t, err)
	_, err = store.Put(t.Context(), s, "a", []byte("1"), store.Any)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	change := func(path string, f func(tx *bbolt.Tx) error) {
		db, err := bbolt.Open(path, 0o600, nil)
		require.NoError(t, err)
		require.NoError(t, db.Update(f))
		require.NoError(t, db.Close())
	}
	change(path, func(tx *bbolt.Tx) error {
		v := append([]byte(nil), tx.Bucket([]byte("entries")).Get([]byte("a"))...)
		v[len(v)-1] ^= 1
		return tx.Bucket([]byte("entries")).Put([]byte("a"), v)
	})
	_, err = store.Open(path)
	require.ErrorContains(t, err, `key "a" is damaged: its checksum does not match`)

	other := filepath.Join(t.TempDir(), "other.db")
	change(other, func(tx *bbolt.Tx) error {
		_, err := tx.CreateBucket([]byte("pictures"))
		return err
	})
	_, err = store.Open(other)
	require.ErrorContains(t, err, `it is a database of something else: it has a bucket "pictures"`)

	text := filepath.Join(t.TempDir(), "text")
	require.NoError(t, os.WriteFile(text, []byte("no database"), 0o600))
	_, err = store.Open(text)
	require.ErrorContains(t, err, "store: open "+text)
	_, err = store.Open(filepath.Join(t.TempDir(), "none", "state.db"))
	require.ErrorIs(t, err, os.ErrNotExist)
}
