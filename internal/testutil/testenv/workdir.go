package testenv

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/meros-project/meros/internal/testutil/proc"
)

const workRootVariable = "MEROS_TEST_WORK_ROOT"

// WorkDir is t.TempDir for the work directories of slaves. Its path is short whatever the test's
// name and TMPDIR are: a slave whose path is too long for sockets keeps them in another directory,
// which outlives the test. Tasks of other users can pass through it to their sandboxes.
func WorkDir(t testing.TB) string {
	t.Helper()
	parent, err := os.MkdirTemp(cmp.Or(os.Getenv(workRootVariable), "/tmp"), "meros-work-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		killSupervisors(t, parent)
		if err := os.RemoveAll(parent); err != nil {
			t.Errorf("remove the work directory: %v", err)
		}
		killSupervisors(t, parent) // a launch in flight may have opened its files just before they went
	})
	dir := filepath.Join(parent, "1") // as with t.TempDir, the parent is the test's own too
	if err := errors.Join(os.Mkdir(dir, 0o755), os.Chmod(dir, 0o755), os.Chmod(parent, 0o711)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// CrashEnv returns environment entries for a copy of the test binary that may die without running
// its cleanups. They put its temporary and work directories where this test cleans them up.
func CrashEnv(t testing.TB) []string {
	dir := WorkDir(t)
	return []string{"TMPDIR=" + dir, workRootVariable + "=" + dir}
}

// killSupervisors ends the supervisors of the slaves that ran in dir. If a test stops its slave in the
// middle of a launch, the supervisor would wait a quarter of an hour for the slave to return.
func killSupervisors(t testing.TB, dir string) {
	for _, pid := range proc.SupervisorsOf(dir + "/") {
		t.Logf("killing process %d, which has outlived its slave", pid)
		if p, err := os.FindProcess(pid); err == nil {
			_ = p.Kill() // it may have ended meanwhile
			_ = p.Release()
		}
	}
}
