package mountns

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
)

// initRole makes a program that calls slave.Supervise read its input and do nothing else.
const initRole = "meros-init"

// NewUserNamespace creates a user namespace with the given mapping and no process in it. The file
// suits setns(2) and ID-mapped mounts. The namespace belongs to the caller, who must be root unless
// the mapping is Single. The task's user on the host then has no rights over it.
func NewUserNamespace(m isolation.IDMap) (*os.File, error) {
	input, hold, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer input.Close()
	defer hold.Close()
	// A process must hold the namespace until it is open. This one waits for input that never comes.
	attr := &os.ProcAttr{Dir: "/", Env: []string{"MEROS_ROLE=" + initRole}, Files: []*os.File{input}, Sys: userNamespaceAttr(m)}
	holder, err := os.StartProcess("/bin/sh", []string{"sh"}, attr)
	if errors.Is(err, os.ErrNotExist) {
		holder, err = os.StartProcess("/proc/self/exe", []string{initRole}, attr)
	}
	if err != nil {
		return nil, fmt.Errorf("create a user namespace: %w", err)
	}
	defer func() {
		_ = holder.Kill()
		_, _ = holder.Wait() // a supervisor may have reaped it, as it does every child
	}()
	return os.Open("/proc/" + strconv.Itoa(holder.Pid) + "/ns/user")
}

// userNamespaceAttr starts a process in a new user namespace.
func userNamespaceAttr(m isolation.IDMap) *syscall.SysProcAttr {
	ranges := func(inside, root int) []syscall.SysProcIDMap {
		if m.Single {
			return []syscall.SysProcIDMap{{ContainerID: inside, HostID: root, Size: 1}}
		}
		return []syscall.SysProcIDMap{{HostID: root, Size: 1}, {ContainerID: 1, HostID: m.Base + 1, Size: m.Size - 1}}
	}
	return &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER, UidMappings: ranges(m.UID, m.RootUID), GidMappings: ranges(m.GID, m.RootGID),
		GidMappingsEnableSetgroups: !m.Single}
}
