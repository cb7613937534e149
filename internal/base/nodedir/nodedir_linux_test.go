package nodedir

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

const nobody = 65534

// dirOfNobody returns a directory with these files, all of which belong to that user.
func dirOfNobody(t *testing.T, files ...string) string {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	dir := t.TempDir()
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o711))
	for _, name := range files {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		for _, made := range []string{dir, filepath.Dir(path), path} {
			require.NoError(t, os.Chown(made, nobody, nobody))
		}
	}
	return dir
}

func TestCheckMaster_AllowsARestoreThatHasNotRun(t *testing.T) {
	require.NoError(t, CheckMaster(dirOfNobody(t, "identity", "raft.db")))
	require.ErrorContains(t, CheckMaster(dirOfNobody(t, "identity", "raft.db", "guard")), "belongs to user 65534")
	require.ErrorContains(t, CheckMaster(dirOfNobody(t, "identity")), "belongs to user 65534", "only Raft has a guard")
}

func TestCheck_AllowsTheOwnerOfRootsOwnFiles(t *testing.T) {
	dir := dirOfNobody(t, "guard", "meta/journal")
	require.Error(t, CheckMaster(dir))
	require.Error(t, CheckSlave(dir))

	// This thread stays root, and its new files are nobody's, as on NFS with root_squash.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	require.NoError(t, unix.Setfsuid(nobody))
	defer func() { require.NoError(t, unix.Setfsuid(0)) }()
	require.NoError(t, CheckMaster(dir))
	require.NoError(t, CheckSlave(dir))

	for pattern, want := range map[string]int{"*": 2, "meta/*": 1} {
		left, err := filepath.Glob(filepath.Join(dir, pattern))
		require.NoError(t, err)
		require.Len(t, left, want)
	}
}
