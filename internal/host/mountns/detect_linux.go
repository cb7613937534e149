package mountns

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/meros-project/meros/internal/base/thread"
	"github.com/meros-project/meros/isolation"
	"golang.org/x/sys/unix"
)

// Detect says in a line why containers can have no namespaces of their own on this machine; nil if they can. It tries, in a thread that ends
// with what it has made.
func Detect() error {
	if Rootless() {
		if err := probeRootless(); err != nil {
			return fmt.Errorf("namespace: tasks can read the user's files and signal the slave, because it is not root and %w", err)
		}
		return nil
	}
	var err error
	thread.Disposable(func() { err = probe() })
	if err != nil {
		return fmt.Errorf("namespace: not supported by this system: %w", err)
	}
	return nil
}

// probe tries each kind of call that a container's mounts need. Linux 5.14 has them all.
func probe() error {
	if err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS | unix.CLONE_NEWNET |
		unix.CLONE_NEWCGROUP); err != nil {
		return fmt.Errorf("new namespaces: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_SLAVE|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	root, err := unix.Openat2(unix.AT_FDCWD, "/", &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT})
	if err != nil {
		return fmt.Errorf("openat2: %w", err)
	}
	defer unix.Close(root)
	tree, err := clone(root, true)
	if err != nil {
		return fmt.Errorf("open_tree: %w", err)
	}
	defer unix.Close(tree)
	if err := restrict(tree, unix.MOUNT_ATTR_RDONLY|unix.MOUNT_ATTR_NOSYMFOLLOW); err != nil {
		return fmt.Errorf("mount_setattr: %w", err)
	}
	for _, kind := range []string{"proc", "sysfs"} {
		fd, err := newMount(kind, harmless)
		if err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
		_ = unix.Close(fd)
	}
	file, err := newFile(nil, 0, 0, 0o400)
	if err != nil {
		return fmt.Errorf("mount a file in memory: %w", err)
	}
	_ = unix.Close(file)
	made, err := newMount("tmpfs", unix.MOUNT_ATTR_NOSUID, option{"mode", "0755"})
	if err != nil {
		return fmt.Errorf("tmpfs: %w", err)
	}
	defer unix.Close(made)
	return attach(made, root)
}

// unshareAsUser tries to create namespaces inside a new user namespace.
func unshareAsUser(flags uintptr) error {
	// The child creates the namespaces and changes a mount. Only then does it find that it has no program.
	attr := userNamespaceAttr(isolation.IDMap{RootUID: os.Geteuid(), RootGID: os.Getegid(), Single: true, UID: os.Geteuid(), GID: os.Getegid()})
	attr.Cloneflags |= unix.CLONE_NEWPID
	attr.Unshareflags = flags
	_, err := syscall.ForkExec("/dev/null/none", []string{"none"}, &syscall.ProcAttr{Sys: attr})
	if errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	return err
}

// MayUnshareCgroups reports whether a slave without root can create cgroup namespaces.
func MayUnshareCgroups() bool { return unshareAsUser(unix.CLONE_NEWCGROUP) == nil }

// probeRootless reports why this user cannot mount in a user namespace, and how to allow it.
func probeRootless() error {
	err := unshareAsUser(unix.CLONE_NEWNS)
	if err == nil {
		return nil
	}
	for _, s := range []struct{ name, forbids, allows string }{{"user.max_user_namespaces", "0", "15000"},
		{"kernel.unprivileged_userns_clone", "0", "1"}, {"kernel.apparmor_restrict_unprivileged_userns", "1", "0"}} {
		if value, _ := os.ReadFile("/proc/sys/" + strings.ReplaceAll(s.name, ".", "/")); strings.TrimSpace(string(value)) == s.forbids {
			return fmt.Errorf("user namespaces are forbidden (as root, run: sysctl %s=%s)", s.name, s.allows)
		}
	}
	return fmt.Errorf("cannot create a user namespace: %w (allow it in the container's seccomp profile, or in the unit's RestrictNamespaces=)", err)
}
