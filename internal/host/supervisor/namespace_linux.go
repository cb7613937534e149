package supervisor

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/procfs"
	"github.com/meros-project/meros/internal/host/mountns"
	"github.com/meros-project/meros/isolation"
)

// createNamespaces moves the calling thread into the container's new namespaces, starts their init
// and makes their mounts. The thread's next child is the task. The caller must kill the init, which
// may be returned with an error too.
func (c *child) createNamespaces() (*initProcess, error) {
	flags := unix.CLONE_NEWNS | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS | unix.CLONE_NEWPID
	if c.plan.Namespaces.Network {
		flags |= unix.CLONE_NEWNET
	}
	if err := unix.Unshare(flags); err != nil {
		return nil, fmt.Errorf("new namespaces: %w", err)
	}
	init, procfs, err := c.startInit()
	if err != nil {
		return init, err
	}
	if c.plan.Namespaces.Network {
		if err := raiseLoopback(); err != nil {
			return init, errors.Join(fmt.Errorf("network: loopback: %w", err), unix.Close(procfs))
		}
		if err := allowLowPorts(procfs); err != nil {
			return init, errors.Join(fmt.Errorf("network: allow ports below 1024: %w", err), unix.Close(procfs))
		}
	}
	return init, mountns.Furnish(c.plan, procfs, c.cancel)
}

// hasCgroupNamespace reports whether the container's cgroups are the root of its processes' view.
func hasCgroupNamespace(p *isolation.Plan) bool {
	return p.Namespaces != nil && (p.Namespaces.Cgroups || p.Namespaces.Network)
}

// allowLowPorts lets any user bind any port in the calling thread's network namespace, which must
// be the container's own.
func allowLowPorts(procfs int) error {
	fd, err := unix.Openat(procfs, "sys/net/ipv4/ip_unprivileged_port_start", unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	_, err = unix.Write(fd, []byte("0"))
	return errors.Join(err, unix.Close(fd))
}

func raiseLoopback() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	ifr, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	ifr.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, ifr)
}

// inThread runs f in a thread that ends with the calling goroutine, so f may change the thread's
// namespaces. It never uses the main thread, which cannot end and which /proc/self describes.
func inThread(f func()) {
	runtime.LockOSThread()
	if unix.Gettid() != unix.Getpid() {
		f()
		return
	}
	defer runtime.UnlockOSThread()
	elsewhere := make(chan struct{})
	go inThread(func() {
		close(elsewhere)
		f()
	})
	<-elsewhere
}

// namespaces are those of a container that an exec command must enter.
type namespaces struct {
	names []string // of files
	files []*os.File
	pid   *os.File // the command is forked into it; nil if it is the supervisor's
	// newCgroup asks for a cgroup namespace with the container's cgroups as its root.
	newCgroup bool
}

// openNamespaces opens the container's namespaces that differ from the supervisor's. pid is a
// living thread of the task.
func (s *supervised) openNamespaces(pid int) (*namespaces, error) {
	n := &namespaces{}
	if s.init != nil {
		pid, n.newCgroup = s.init.pid, hasCgroupNamespace(s.Plan) // the task may have left some of them
	} else if os.Geteuid() != 0 {
		return n, nil // it cannot have any, and its files in /proc may be unreadable
	}
	for _, name := range []string{"user", "pid", "net", "ipc", "uts", "cgroup", "mnt"} { // mnt last: it changes the root
		f, err := openForeignNamespace(pid, name)
		switch {
		case s.Plan.Namespaces == nil && errors.Is(err, os.ErrPermission):
			// Root lacks CAP_SYS_PTRACE. The task was started in the supervisor's namespaces.
		case err != nil:
			n.close()
			return nil, err
		case f == nil:
		case name == "pid":
			n.pid = f
		case name == "user":
			_ = f.Close()
			n.close()
			return nil, errors.New("cannot enter the container's user namespace")
		default:
			n.names, n.files = append(n.names, name), append(n.files, f)
		}
	}
	return n, nil
}

// openForeignNamespace opens a namespace of a process, or returns nil if it is the caller's too.
func openForeignNamespace(pid int, name string) (*os.File, error) {
	path := "/proc/" + strconv.Itoa(pid) + "/ns/" + name
	theirs, err := os.Readlink(path)
	if err != nil {
		return nil, err
	}
	if own, err := os.Readlink("/proc/self/ns/" + name); err == nil && own == theirs {
		return nil, nil
	}
	return os.Open(path)
}

func (n *namespaces) close() { closeFiles(append(n.files, n.pid)...) }

// newUserNamespace creates the user namespace that the plan asks for, or returns nil. Only the task
// and exec commands enter it. The container's init stays outside, beyond the reach of its root.
func newUserNamespace(plan *isolation.Plan) (*os.File, error) {
	if plan.ContainerUser == nil || plan.IDMap == nil {
		return nil, nil
	}
	if !plan.IDMap.Single {
		if ns, err := userNamespaceOfZombie(*plan.IDMap); err == nil {
			return ns, nil
		}
	}
	return mountns.NewUserNamespace(*plan.IDMap)
}

// userNamespaceOfZombie is mountns.NewUserNamespace without its fork and exec. The namespace's only
// process exits at once, and holds it as a zombie. A zombie's files in /proc belong to the host's
// root, so this fails for a supervisor in a user namespace.
func userNamespaceOfZombie(m isolation.IDMap) (*os.File, error) {
	s := newScript(-1, 1)
	defer s.release()
	s.add(optional, unix.SYS_EXIT_GROUP, "exit", 0)
	s.link()
	s.cloneFlags, s.exitSignal = unix.CLONE_NEWUSER|unix.CLONE_FILES, 0
	pid, err := s.fork(true)
	if err != nil {
		return nil, err
	}
	defer func() {
		for err := error(unix.EINTR); err == unix.EINTR; {
			_, err = unix.Wait4(pid, nil, unix.WALL, nil)
		}
	}()
	dir := "/proc/" + strconv.Itoa(pid)
	write := func(file string, root int) error {
		return os.WriteFile(dir+file, fmt.Appendf(nil, "0 %d 1\n1 %d %d\n", root, m.Base+1, m.Size-1), 0)
	}
	if err := errors.Join(write("/uid_map", m.RootUID), write("/gid_map", m.RootGID)); err != nil {
		return nil, err
	}
	return os.Open(dir + "/ns/user")
}

// enterOwnUserNamespace makes a supervisor start in a new user namespace. It keeps its user there,
// and has the capabilities that it needs to give containers their other namespaces.
func enterOwnUserNamespace(attr *syscall.SysProcAttr) {
	attr.Cloneflags = unix.CLONE_NEWUSER
	attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: os.Geteuid(), HostID: os.Geteuid(), Size: 1}}
	attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getegid(), HostID: os.Getegid(), Size: 1}}
	for c := uintptr(0); ; c++ {
		if _, err := unix.PrctlRetInt(unix.PR_CAPBSET_READ, c, 0, 0, 0); err != nil {
			return // the kernel knows no more
		}
		attr.AmbientCaps = append(attr.AmbientCaps, c)
	}
}

// When memory runs out, the kernel should kill a task and not its supervisor. A task counts as if
// it used a fifth more of the machine's memory than it does.
const (
	extraOOMScore = 200
	maxOOMScore   = 1000
)

var taskOOMScore = sync.OnceValue(func() string {
	text, _ := procfs.ReadFile("/proc/self/oom_score_adj")
	own, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return strconv.Itoa(min(own+extraOOMScore, maxOOMScore))
})

// raiseOOMScore gives a task's process its score, where the supervisor may.
func raiseOOMScore(pid int) {
	if fd, err := procfs.OpenFile("/proc/"+strconv.Itoa(pid)+"/oom_score_adj", unix.O_WRONLY); err == nil {
		_, _ = unix.Write(fd, []byte(taskOOMScore()))
		_ = unix.Close(fd)
	}
}
