package election

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A copy of the descriptor stands for a child between its fork and its exec.
func TestLockDir_CloseUnlocksDespiteAForkedChild(t *testing.T) {
	dir := t.TempDir()
	lock, err := LockDir(dir)
	require.NoError(t, err)
	inherited, err := syscall.Dup(descriptorOf(t, filepath.Join(dir, lockFile)))
	require.NoError(t, err)
	defer syscall.Close(inherited)

	require.NoError(t, lock.Close())

	folder, err := OpenFolder(dir, Identity{Elector: "raft"})
	require.NoError(t, err)
	require.NoError(t, folder.Close())
}

// descriptorOf returns the descriptor with which this process has the file open.
func descriptorOf(t *testing.T, path string) int {
	want, err := os.Stat(path)
	require.NoError(t, err)
	open, err := os.ReadDir("/proc/self/fd")
	require.NoError(t, err)

	for _, entry := range open {
		info, err := os.Stat("/proc/self/fd/" + entry.Name())
		if err == nil && os.SameFile(info, want) {
			fd, err := strconv.Atoi(entry.Name())
			require.NoError(t, err)
			return fd
		}
	}
	require.FailNow(t, "the file is not open", path)
	return -1
}
