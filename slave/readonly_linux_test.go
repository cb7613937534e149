package slave

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestDeleteSandbox_ReadOnlyWithoutRoot(t *testing.T) {
	l := newStillLife(t)
	dir := l.workDir.dir
	require.NoError(t, errors.Join(os.Chmod(filepath.Dir(dir), 0o711), os.Chmod(dir, 0o777)))
	sandbox := filepath.Join(dir, "slaves/s/frameworks/f/tasks/t")
	result := make(chan error, 1)
	onDisposableThread(func() {
		_ = unix.Setfsuid(54321) // takes root's rights over files from this thread
		made := errors.Join(os.MkdirAll(sandbox+"/a/b/c", 0o700), os.Chmod(sandbox+"/a/b", 0), os.Chmod(sandbox+"/a", 0o500), os.Chmod(sandbox, 0o500))
		_, err := l.deleteSandbox(t.Context(), sandbox)
		result <- errors.Join(made, err)
	})
	require.NoError(t, <-result)
	require.NoDirExists(t, sandbox)
}
