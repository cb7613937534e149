package tasknet

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// An echo is a child process that repeats its input.
type echo struct {
	id  proctree.ID
	in  io.Writer
	out io.Reader
}

func startEcho(t *testing.T, attr syscall.SysProcAttr) echo {
	cmd := exec.Command("cat")
	cmd.SysProcAttr = &attr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})

	id, err := proctree.Identify(cmd.Process.Pid)
	require.NoError(t, err)
	return echo{id, in, out}
}

func (e echo) answers() bool {
	_, _ = e.in.Write([]byte{0}) // the read has the error
	_, err := e.out.Read(make([]byte, 1))
	return err == nil
}

// resolvFiles stand for the slave's resolv.conf and the host's.
type resolvFiles struct {
	t              *testing.T
	source, target string
	container      echo
}

func newResolvFiles(t *testing.T) *resolvFiles {
	testenv.Root(t)
	dir := t.TempDir()
	f := &resolvFiles{t: t, source: filepath.Join(dir, "slave"), target: filepath.Join(dir, "host")}
	require.NoError(t, os.WriteFile(f.source, []byte("slave"), 0o644))
	f.container = startEcho(t, syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS})
	return f
}

// replace renames a new file over the host's, which removes the mounts on that.
func (f *resolvFiles) replace() os.FileInfo {
	require.NoError(f.t, os.WriteFile(f.target+".new", []byte("host"), 0o644))
	require.NoError(f.t, os.Rename(f.target+".new", f.target))
	info, err := os.Stat(f.target)
	require.NoError(f.t, err)
	return info
}

func (f *resolvFiles) pathIn(e echo) string {
	return fmt.Sprintf("/proc/%d/root%s", e.id.PID, f.target)
}

func (f *resolvFiles) seenBy(e echo) string {
	text, err := os.ReadFile(f.pathIn(e))
	require.NoError(f.t, err)
	return string(text)
}

func TestCoverHostFile_RepairsOnlyContainers(t *testing.T) {
	f := newResolvFiles(t)
	plain := startEcho(t, syscall.SysProcAttr{})

	for range 2 {
		host := f.replace()
		require.Equal(t, "host", f.seenBy(f.container))

		require.NoError(t, coverHostFile(f.container.id, f.source, f.target, host))
		require.Equal(t, "slave", f.seenBy(f.container))
		require.ErrorIs(t, os.WriteFile(f.pathIn(f.container), nil, 0o644), syscall.EROFS)

		require.NoError(t, coverHostFile(plain.id, f.source, f.target, host))
		require.Equal(t, "host", f.seenBy(plain))
	}
}

// onThreads calls f on n different threads, one after the other. The runtime then has them back.
func onThreads(n int, f func()) {
	if n == 0 {
		return
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		f()
		onThreads(n-1, f)
	})
	wg.Wait()
}

// The repair ends a thread. Linux sends Pdeathsig when the thread that has started a child ends.
func TestCoverHostFile_SparesTheProgramsChildren(t *testing.T) {
	f := newResolvFiles(t)
	inContainer, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", f.container.id.PID))
	require.NoError(t, err)

	var children []echo
	onThreads(16, func() {
		children = append(children, startEcho(t, syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}))
	})
	for range 16 {
		require.NoError(t, coverHostFile(f.container.id, f.source, f.target, f.replace()))
	}
	testenv.Eventually(t, "no thread is left in the container", func() bool {
		threads, _ := filepath.Glob("/proc/self/task/*/ns/mnt")
		return !slices.ContainsFunc(threads, func(link string) bool {
			namespace, _ := os.Readlink(link)
			return namespace == inContainer
		})
	})

	for i, child := range children {
		require.True(t, child.answers(), "child %d has died", i)
	}
}
