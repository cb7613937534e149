package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestTryLock_CloseUnlocksDespiteAForkedChild(t *testing.T) {
	dir := t.TempDir()
	lock, err := TryLock(dir)
	require.NoError(t, err)
	info, err := os.Stat(filepath.Join(dir, LockFile))
	require.NoError(t, err)
	require.NotEmpty(t, testenv.Inherit(t, info))

	require.NoError(t, lock.Close())

	again, err := TryLock(dir)
	require.NoError(t, err)
	require.NoError(t, again.Close())
}
