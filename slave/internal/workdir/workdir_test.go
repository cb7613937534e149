package workdir

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A program that restarts its slave may be forking at that moment.
func TestWorkDirIsReleasedWhileAChildSharesTheLock(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first, err := Open(t.Context(), dir)
	require.NoError(t, err)
	shared, err := unix.FcntlInt(first.lock.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	require.NoError(t, err)
	defer unix.Close(shared)
	require.NoError(t, first.Close())
	second, err := Open(t.Context(), dir)
	require.NoError(t, err)
	require.NoError(t, second.Close())
}
