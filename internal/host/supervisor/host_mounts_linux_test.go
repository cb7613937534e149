package supervisor

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/namespace"
)

const ownMountsVariable = "MEROS_TEST_OWN_MOUNTS"

// inOwnMounts runs a top-level test again in a private mount namespace with an empty /var/lib, and
// returns true there.
func inOwnMounts(t *testing.T) bool {
	testenv.Root(t)
	if os.Getenv(ownMountsVariable) != "" {
		mountMemory(t, "/var/lib")
		return true
	}
	if os.Getenv(apartVariable) != "" {
		t.Skip("has run already")
	}

	t.Parallel()
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), ownMountsVariable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS} // which makes all mounts private
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
	t.Logf("%s", out)
	return false
}

// mountMemory mounts a tmpfs with a file "here".
func mountMemory(t *testing.T, dir string) {
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "mode=0777"))
	require.NoError(t, os.WriteFile(dir+"/here", []byte("here\n"), 0o644))
}

// mountDeadFileSystem mounts a FUSE file system whose server never answers.
func mountDeadFileSystem(t *testing.T, dir string) string {
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	testenv.Require(t, err)
	t.Cleanup(func() { _ = unix.Close(fd) })
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, unix.Mount("dead", dir, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other", fd)))
	return dir
}

// What a task sees does not depend on how many others have just started.
func TestHostMounts_EveryTaskOfABurstSeesThem(t *testing.T) {
	if !inOwnMounts(t) {
		return
	}
	for n := range 120 {
		mountMemory(t, fmt.Sprint("/var/lib/docker/volumes/", n))
	}
	require.NoError(t, os.Symlink("/var/lib/docker/volumes/0", "/var/lib/link"))
	b := newApart(t, namespace.Config{})
	b.running("keeps the supervisor")

	for n := range 40 {
		file := fmt.Sprint("/var/lib/link/", n)
		b.run(b.spec(fmt.Sprint(n), ": >"+file))
		require.FileExists(t, file)
	}
}

func TestHostMounts_LaterOnesReachARunningTask(t *testing.T) {
	if !inOwnMounts(t) {
		return
	}
	require.NoError(t, unix.Mount("", "/", "", unix.MS_SHARED|unix.MS_REC, ""))
	b := newApart(t, namespace.Config{})
	b.running("task")

	mountMemory(t, "/var/lib/later")
	out, errs, _ := b.exec("task", shell("cat /var/lib/later/here"))
	require.Equal(t, "here\n", out, errs)
}
