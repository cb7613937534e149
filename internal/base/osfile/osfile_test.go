package osfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLock(t *testing.T) {
	dir := t.TempDir()
	open := func() *os.File {
		f, err := OpenDirLock(dir)
		require.NoError(t, err)
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	a, b := open(), open()
	require.NoError(t, TryLock(a))
	require.ErrorIs(t, TryLock(b), ErrLocked)
	require.ErrorIs(t, TryLockShared(b), ErrLocked)
	require.NoError(t, Unlock(a))

	require.NoError(t, TryLockShared(a))
	require.NoError(t, TryLockShared(b))
	require.ErrorIs(t, TryLock(open()), ErrLocked)
}

func TestRenameReplaces(t *testing.T) {
	dir := t.TempDir()
	from, to := filepath.Join(dir, "from"), filepath.Join(dir, "to")
	require.NoError(t, os.WriteFile(from, []byte("new"), 0o600))
	require.NoError(t, os.WriteFile(to, []byte("old"), 0o600))
	require.NoError(t, Rename(from, to))
	require.NoError(t, SyncDir(dir))
	content, err := os.ReadFile(to)
	require.NoError(t, err)
	require.Equal(t, "new", string(content))
	require.ErrorIs(t, Rename(from, to), fs.ErrNotExist)
	require.ErrorIs(t, SyncDir(from), fs.ErrNotExist)
}
