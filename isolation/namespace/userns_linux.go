package namespace

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
)

// NewUserNamespace creates a user namespace with the given mapping and no process in it. The file
// suits setns(2) and ID-mapped mounts. The namespace belongs to the caller, who must be root, so
// the task's user on the host has no rights over it.
func NewUserNamespace(m isolation.IDMap) (*os.File, error) {
	pid, err := forkIntoUserNamespace()
	if err != nil {
		return nil, fmt.Errorf("create a user namespace: %w", err)
	}
	// The child has exited or is about to, but keeps its namespace until it is reaped.
	defer func() {
		for err := error(unix.EINTR); errors.Is(err, unix.EINTR); {
			_, err = unix.Wait4(pid, nil, unix.WALL, nil)
		}
	}()
	proc := "/proc/" + strconv.Itoa(pid)
	for file, root := range map[string]int{"uid_map": m.RootUID, "gid_map": m.RootGID} {
		lines := fmt.Appendf(nil, "0 %d 1\n1 %d %d\n", root, m.Base+1, m.Size-1)
		if err := os.WriteFile(proc+"/"+file, lines, 0); err != nil {
			return nil, fmt.Errorf("map IDs %d and %d to %d in a user namespace: %w", root, m.Base+1, m.Base+m.Size-1, errors.Unwrap(err))
		}
	}
	return os.Open(proc + "/ns/user")
}

// probeUserNamespace reports why the host cannot give containers a user namespace.
func probeUserNamespace(base int) error {
	const nobody = 65534
	ns, err := NewUserNamespace(isolation.IDMap{RootUID: nobody, RootGID: nobody, Base: base, Size: idCount})
	if errors.Is(err, unix.ENOSPC) {
		return errors.New("the sysctl user.max_user_namespaces allows no more")
	}
	if err != nil {
		return err
	}
	return ns.Close()
}

// forkIntoUserNamespace starts a child in a new user namespace that exits at once. The child
// sends no SIGCHLD, so no other wait in this process reaps it.
func forkIntoUserNamespace() (int, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var all, old unix.Sigset_t
	for i := range all.Val {
		all.Val[i] = ^all.Val[i]
	}
	// Go's signal handlers do not work in a fork.
	if err := unix.PthreadSigmask(unix.SIG_SETMASK, &all, &old); err != nil {
		return 0, err
	}
	flags, stack := uintptr(unix.CLONE_NEWUSER|unix.CLONE_FILES), uintptr(0)
	if runtime.GOARCH == "s390x" {
		flags, stack = stack, flags
	}
	pid, errno := cloneAndExit(flags, stack)
	_ = unix.PthreadSigmask(unix.SIG_SETMASK, &old, nil) // cannot fail where the first call worked
	if errno != 0 {
		return 0, errno
	}
	return int(pid), nil
}

//go:nosplit
//go:norace
func cloneAndExit(a, b uintptr) (uintptr, syscall.Errno) {
	pid, _, errno := syscall.RawSyscall6(unix.SYS_CLONE, a, b, 0, 0, 0, 0)
	for errno == 0 && pid == 0 {
		syscall.RawSyscall6(unix.SYS_EXIT_GROUP, 0, 0, 0, 0, 0, 0)
	}
	return pid, errno
}
