package supervisor

import (
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestInheritProgram_TakesTheCopyOfARunningSupervisor(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.r.Start(b.spec("a", "sleep 1000"), false)
	b.started("a")
	path, err := sealedProgram()
	require.NoError(t, err)
	want, err := os.Stat(path)
	require.NoError(t, err)

	// Both give up quickly, which on a busy machine says nothing about the supervisor.
	var fd int
	testenv.Eventually(t, "the copy is inherited", func() (ok bool) {
		fd, ok = inheritProgram([]string{t.TempDir(), b.r.dir("a")})
		return ok
	})
	var sent *os.File
	testenv.Eventually(t, "the supervisor answers in time", func() bool {
		sent = askForProgram(b.r.dir("a"))
		return sent != nil
	})
	for _, f := range []*os.File{os.NewFile(uintptr(fd), "inherited"), sent} {
		got, err := f.Stat()
		require.NoError(t, err)
		require.True(t, os.SameFile(want, got))
		require.NoError(t, f.Close())
	}
	b.r.Kill("a", true)
	b.exited("a")
}

func TestInheritProgram_RefusesAnotherBuildAndAnUnsealedCopy(t *testing.T) {
	t.Parallel()
	for _, otherBuild := range []bool{false, true} {
		own, err := os.Open("/proc/self/exe")
		require.NoError(t, err)
		defer own.Close()
		fd, err := unix.MemfdCreate("copy", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
		require.NoError(t, err)
		f := os.NewFile(uintptr(fd), "copy")
		defer f.Close()
		size, err := io.Copy(f, own)
		require.NoError(t, err)
		if otherBuild {
			_, err = f.WriteAt([]byte("other"), size-5)
			require.NoError(t, err)
		}
		if f.Chmod(0o555) != nil {
			t.Skip("this host does not execute files in memory")
		}
		require.False(t, isSealedSelf(f))
		_, err = unix.FcntlInt(f.Fd(), unix.F_ADD_SEALS, allSeals)
		require.NoError(t, err)
		require.Equal(t, !otherBuild, isSealedSelf(f))
	}
}
