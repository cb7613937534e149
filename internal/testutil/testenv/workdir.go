package testenv

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// WorkDir is t.TempDir for the work directories of slaves. Its path is short whatever the test's
// name and TMPDIR are: a slave whose path is too long for sockets keeps them in another directory,
// which outlives the test. Tasks of other users can pass through it to their sandboxes.
func WorkDir(t testing.TB) string {
	t.Helper()
	parent, err := os.MkdirTemp("/tmp", "meros-work-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(parent); err != nil {
			t.Errorf("remove the work directory: %v", err)
		}
	})
	dir := filepath.Join(parent, "1") // as with t.TempDir, the parent is the test's own too
	if err := errors.Join(os.Mkdir(dir, 0o755), os.Chmod(dir, 0o755), os.Chmod(parent, 0o711)); err != nil {
		t.Fatal(err)
	}
	return dir
}
