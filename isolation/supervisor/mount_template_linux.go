package supervisor

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation/process"
)

// engineDirs are where container engines and the kubelet keep their mounts, often thousands. Their
// file modes normally close them to tasks.
var engineDirs = []string{"/var/lib/docker/", "/run/docker/", "/var/lib/containerd/", "/run/containerd/",
	"/run/k3s/containerd/", "/var/lib/containers/", "/var/lib/kubelet/"}

const (
	// A template costs about as much as seven copies of the host's table. It is built only for
	// templateStarts starts within one lifetime, and if it lacks at least minEngineMounts.
	templateStarts  = 8
	minEngineMounts = 100
	// templateWait is how long starts wait for a build, which a dead file system can block for ever.
	templateWait = 250 * time.Millisecond
)

// A mountTemplate is a copy of the host's mount namespace without the mounts below engineDirs. A
// container that copies it saves time and kernel memory for each of those. It is only a cache: after
// any failure, and after any change of the host's mounts, containers copy the host's namespace.
type mountTemplate struct {
	lifetime time.Duration // bounds how long it keeps a file system that the host has unmounted

	mu      sync.Mutex
	since   time.Time       // when the count of starts began
	starts  int             // of containers that could use it
	built   <-chan struct{} // closed when starts stop waiting; nil before a build and after the lifetime
	ns      *os.File        // nil unless it is usable
	changes *os.File        // the host's mountinfo, opened before the copy was made
}

var hostMounts = mountTemplate{lifetime: 10 * time.Second}

// canUseTemplate reports whether a container can do without the engines' mounts.
func (c *child) canUseTemplate() bool {
	p, n := c.plan, c.plan.Namespaces
	monitorsHost := !n.Cgroups && p.Cgroups != nil && (p.Cgroups.Folder != "" || len(p.Cgroups.Tasks) > 0)
	if !isUnprivileged(p) || !p.NoNewPrivileges || p.Rootfs != "" || monitorsHost {
		return false
	}

	texts := slices.Concat(p.Argv, p.Environment, []string{p.Program, p.Directory})
	for _, m := range p.Mounts {
		texts = append(texts, m.Target)
	}
	return !slices.ContainsFunc(engineDirs, func(dir string) bool {
		return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, dir[:len(dir)-1]) })
	})
}

// mountsEngineDir reports whether a path that the supervisor opens for the container lies above or
// below one of engineDirs.
func (c *child) mountsEngineDir() bool {
	n := c.plan.Namespaces
	paths := slices.Concat([]string{c.dir, n.Sandbox}, n.Shown, n.ShownReadOnly)
	for _, m := range c.plan.Mounts {
		if m.Secret == nil {
			paths = append(paths, cmp.Or(m.Within, m.Source))
		}
	}

	return slices.ContainsFunc(paths, func(path string) bool {
		real, err := filepath.EvalSymlinks(path)
		if err != nil {
			return !errors.Is(err, fs.ErrNotExist) || overlapsEngineDir(path)
		}
		return overlapsEngineDir(path) || overlapsEngineDir(real)
	})
}

func overlapsEngineDir(path string) bool {
	path = strings.TrimSuffix(path, "/") + "/"
	return slices.ContainsFunc(engineDirs, func(dir string) bool {
		return strings.HasPrefix(path, dir) || strings.HasPrefix(dir, path)
	})
}

// await counts a start, begins a build if one is due, and reports whether there is a template.
func (t *mountTemplate) await() bool {
	t.mu.Lock()
	if time.Since(t.since) > t.lifetime {
		t.since, t.starts = time.Now(), 0
	}
	t.starts++
	if t.built == nil && t.starts >= templateStarts {
		waiting, done := context.WithTimeout(context.Background(), templateWait)
		t.built = waiting.Done()
		go inThread(func() {
			defer done()
			t.build()
			time.AfterFunc(t.lifetime, t.expire) // only now, so that blocked builds do not pile up
		})
	}
	built := t.built
	t.mu.Unlock()

	if built != nil {
		<-built
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ns != nil
}

// enter moves the calling thread, which must end afterwards, into the template if that is up to date.
// Propagation would not keep it so: private mounts and remounts do not propagate.
func (t *mountTemplate) enter() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ns == nil {
		return
	}

	events := []unix.PollFd{{Fd: int32(t.changes.Fd()), Events: unix.POLLPRI}}
	changed, err := unix.Poll(events, 0)
	for err == unix.EINTR {
		changed, err = unix.Poll(events, 0)
	}
	if changed != 0 || err != nil { // the kernel reports a change only once
		t.discard()
		return
	}
	if unix.Unshare(unix.CLONE_FS) == nil {
		_ = unix.Setns(int(t.ns.Fd()), unix.CLONE_NEWNS)
	}
}

func (t *mountTemplate) expire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.discard()
	t.built = nil
}

// discard requires mu. Closing the namespace can block while a file system is released.
func (t *mountTemplate) discard() {
	go closeFiles(t.ns, t.changes)
	t.ns, t.changes = nil, nil
}

// build makes the template in the calling thread, which must end afterwards.
func (t *mountTemplate) build() {
	fd, err := process.OpenFile("/proc/self/mountinfo", unix.O_RDONLY) // Go's poller would take its events
	if err != nil {
		return
	}
	changes := os.NewFile(uintptr(fd), "mountinfo")
	ns, err := copyMountNamespace()
	if err != nil || !detachEngineMounts() {
		closeFiles(ns, changes)
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.ns, t.changes = ns, changes
}

// copyMountNamespace moves the calling thread into a new mount namespace that does not propagate to
// the host's. The namespace may be returned with an error too.
func copyMountNamespace() (*os.File, error) {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return nil, err
	}
	if err := unix.Mount("", "/", "", unix.MS_SLAVE|unix.MS_REC, ""); err != nil {
		return nil, err
	}
	ns, err := os.Open("/proc/thread-self/ns/mnt")
	if err != nil {
		return nil, err
	}

	var before, after unix.Statx_t
	err = errors.Join(unix.Statx(unix.AT_FDCWD, "/", 0, unix.STATX_MNT_ID, &before),
		unix.Setns(int(ns.Fd()), unix.CLONE_NEWNS),
		unix.Statx(unix.AT_FDCWD, "/", 0, unix.STATX_MNT_ID, &after))
	if err == nil && (before.Mnt_id != after.Mnt_id || before.Ino != after.Ino) {
		err = errors.New("setns leaves the supervisor's chroot")
	}
	return ns, err
}

// detachEngineMounts reports whether the calling thread's namespace had enough of the engines' mounts,
// and has lost no others.
func detachEngineMounts() bool {
	engines, kept, err := mountPoints()
	if err != nil || len(engines) < minEngineMounts {
		return false
	}

	// A mount goes before those below it, so no path leads through a dead file system. One that stays,
	// as one whose name has an escaped character, only costs time.
	slices.Sort(engines)
	for _, path := range engines {
		_ = unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
	}
	_, left, err := mountPoints() // a link may have led elsewhere
	return err == nil && slices.Equal(kept, left)
}

// mountPoints lists the calling thread's mounts below engineDirs, and its others.
func mountPoints() (engines, others []string, err error) {
	table, err := process.ReadFile("/proc/thread-self/mountinfo")
	for line := range strings.Lines(string(table)) {
		path := strings.SplitN(line, " ", 6)[4]
		if slices.ContainsFunc(engineDirs, func(dir string) bool { return strings.HasPrefix(path, dir) }) {
			engines = append(engines, path)
		} else {
			others = append(others, path)
		}
	}
	return engines, others, err
}
