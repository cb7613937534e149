package election

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestLockDir_CloseUnlocksDespiteAForkedChild(t *testing.T) {
	dir := t.TempDir()
	lock, err := LockDir(dir)
	require.NoError(t, err)
	info, err := os.Stat(filepath.Join(dir, lockFile))
	require.NoError(t, err)
	require.NotEmpty(t, testenv.Inherit(t, info))

	require.NoError(t, lock.Close())

	folder, err := OpenFolder(dir, Identity{Elector: "raft"})
	require.NoError(t, err)
	require.NoError(t, folder.Close())
}
