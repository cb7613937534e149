package boltfile

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A copy of the descriptor stands for a child between its fork and its exec.
func TestCloseUnlocksDespiteAForkedChild(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	require.NoError(t, Create(path, "b"))
	db, err := OpenReadOnly(path, "b")
	require.NoError(t, err)
	inherited, err := syscall.Dup(int(db.file.Fd()))
	require.NoError(t, err)
	defer syscall.Close(inherited)
	require.NoError(t, db.Close())
	db, err = Open(path, "b")
	require.NoError(t, err)
	require.NoError(t, db.Close())
}
