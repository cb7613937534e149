package supervisor

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// catPaths are the places where init looks for cat. Tests change them.
var catPaths = []string{"/usr/bin/cat", "/bin/cat"}

// initEcho is the byte that init echoes to show that its program is loaded.
const initEcho = '.'

// startInit starts PID 1 of the calling thread's new PID namespace. It returns a detached mount of
// that namespace's procfs, which only a process inside can make. An init that has failed is returned
// with the error, so that its container ends only once it has been reaped.
//
// Init only has to block. It ignores SIGCHLD, so the kernel reaps the orphans that it inherits.
// The host's cat does that in a small part of the memory of a Go process. It reads a socket of the
// supervisor's, so it ends if the supervisor dies, and the kernel then kills the whole namespace.
func (c *child) startInit() (init *initProcess, procfs int, err error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, -1, os.NewSyscallError("socketpair", err)
	}
	conn := os.NewFile(uintptr(pair[0]), "init")
	s := newScript(1, 18)
	defer s.release()
	var p *proc
	if err = s.becomeInit(pair[1], c.dir, c.lastPID); err == nil {
		s.link()
		_, err = conn.Write([]byte{initEcho})
	}
	if err == nil {
		p, err = c.reaper.start(func() (int, error) { return s.fork(true) })
	}
	_ = unix.Close(pair[1])
	if err != nil {
		return nil, -1, errors.Join(err, conn.Close())
	}
	init = &initProcess{proc: p, conn: conn}

	// No mount may change before the echo: init has the supervisor's privileges, and must not load
	// a library from the task's image or volumes.
	procfs = -1
	first, fds, err := receiveByte(pair[0])
	if err == nil && len(fds) == 1 {
		procfs = fds[0]
		if first, _, err = receiveByte(pair[0]); err == nil && first == initEcho {
			return init, procfs, nil
		}
		_ = unix.Close(procfs)
	}
	if err == nil {
		_ = unix.Shutdown(pair[0], unix.SHUT_WR)
		rest, _ := io.ReadAll(conn)
		f := s.failure(append([]byte{first}, rest...))
		err = startError{f.String(), startCause{Errno: f.errno}}
	}
	return init, -1, fmt.Errorf("start the container's init: %w", err)
}

// becomeInit writes the script of init, whose three streams are the socket conn.
func (s *script) becomeInit(conn int, dir string, lastPID int) error {
	if err := s.passFiles([]int{conn, conn, conn}); err != nil {
		return err
	}
	s.add(required, unix.SYS_SETSID, "session")
	// Signals stay blocked, so no handler of Go's can run before exec resets them.
	const ignore = 1 // SIG_IGN, which exec preserves
	s.add(required, unix.SYS_RT_SIGACTION, "ignore SIGCHLD", uintptr(unix.SIGCHLD), pin(s, &signalAction{ignore}), 0, sigsetSize)

	const context, mount, counter = 3, 4, 5 // the next free descriptors
	s.expect(context, unix.SYS_FSOPEN, "create /proc", pin(s, &[]byte("proc\x00")[0]), unix.FSOPEN_CLOEXEC)
	s.add(required, unix.SYS_FSCONFIG, "create /proc", context, unix.FSCONFIG_CMD_CREATE)
	s.expect(mount, unix.SYS_FSMOUNT, "mount /proc", context, unix.FSMOUNT_CLOEXEC,
		unix.MOUNT_ATTR_NOSUID|unix.MOUNT_ATTR_NODEV|unix.MOUNT_ATTR_NOEXEC)

	// ns_last_pid acts on its writer's namespace, so init sets it. The kernel may lack or refuse it.
	sysctl, value := []byte("sys/kernel/ns_last_pid\x00"), []byte(strconv.Itoa(lastPID))
	s.add(optional, unix.SYS_OPENAT, "open ns_last_pid", mount, pin(s, &sysctl[0]), unix.O_WRONLY|unix.O_CLOEXEC)
	s.add(optional, unix.SYS_WRITE, "set ns_last_pid", counter, pin(s, &value[0]), uintptr(len(value)))

	rights := unix.UnixRights(mount)
	message := &unix.Msghdr{Iov: &unix.Iovec{Base: new(byte)}, Iovlen: 1, Control: &rights[0]}
	message.Iov.SetLen(1)
	message.SetControllen(len(rights))
	for _, p := range []any{message.Iov, message.Iov.Base, message.Control} {
		s.pinner.Pin(p)
	}
	s.add(required, unix.SYS_SENDMSG, "send /proc", 0, pin(s, message), 0)

	if cat := findCat(); cat.path != "" {
		path, name := cat.path, "cat"
		// A process is named after the path that it executes. "killall cat" must not end containers.
		if link := filepath.Join(dir, initName); cat.renamable && os.Symlink(cat.path, link) == nil {
			path, name = link, initName
		}
		if err := s.tryExec(path, name); err != nil {
			return err
		}
	}
	program, err := self()
	if err != nil {
		return err
	}
	return s.tryExec(program, initName, roleEnvironment(initName)...)
}

// tryExec adds an exec without arguments, after whose failure the script goes on.
func (s *script) tryExec(path, name string, environment ...string) error {
	file, err1 := s.cString(path)
	argv, err2 := s.cStrings([]string{name})
	env, err3 := s.cStrings(environment)
	s.add(optional, unix.SYS_EXECVE, path, file, argv, env)
	return errors.Join(err1, err2, err3)
}

type catProgram struct {
	path string // empty if the host has none
	// renamable is false for a link to a multi-call program such as BusyBox, which goes by its name.
	renamable bool
}

var findCat = sync.OnceValue(func() catProgram {
	for _, path := range catPaths {
		if unix.Access(path, unix.X_OK) != nil {
			continue
		}
		var st unix.Stat_t
		return catProgram{path, unix.Lstat(path, &st) == nil && st.Mode&unix.S_IFMT == unix.S_IFREG && st.Nlink == 1}
	}
	return catProgram{}
})

// runInit is init on a host without cat.
func runInit() int {
	signal.Ignore()
	signal.Ignore(syscall.SIGCHLD)
	for b := make([]byte, 1); ; {
		if _, err := os.Stdin.Read(b); err != nil {
			return 0
		}
		_, _ = os.Stdout.Write(b)
	}
}

// receiveByte reads one byte from a socket, with the descriptor that may be attached to it.
func receiveByte(socket int) (byte, []int, error) {
	var b [1]byte
	control := make([]byte, unix.CmsgSpace(4))
	for {
		n, length, _, _, err := unix.Recvmsg(socket, b[:], control, unix.MSG_CMSG_CLOEXEC)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return 0, nil, err
		case n == 0:
			return 0, nil, io.ErrUnexpectedEOF
		}
		return b[0], parseRights(control[:length]), nil
	}
}
