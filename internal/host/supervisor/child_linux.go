package supervisor

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
)

// The child's descriptors after its streams.
const (
	gateFD   = 3
	reportFD = 4
)

// atGate is the first byte of a report, unless the child has failed before it reached its gate.
const atGate = '.'

// fork starts the child as a fork of the supervisor, in the namespaces where it belongs.
func (c *child) fork() (err error) {
	p := c.plan
	if p.Namespaces == nil && (p.Rootfs != "" || len(p.Mounts) > 0) {
		return errors.New("images and volumes need namespaces, and the container has none (allowed: with the namespace isolator)")
	}
	s := newScript(reportFD, 160) // most calls are for signals and capabilities
	if err := c.writeScript(s); err != nil {
		s.release()
		return err
	}
	s.link()
	c.proc, err = c.reaper.start(func() (int, error) { return c.forkInThread(s) })
	return err
}

// forkInThread returns the child's PID once it waits at its gate. The thread that forks it may stay
// blocked until the child calls exec, and then releases the script.
func (c *child) forkInThread(s *script) (int, error) {
	type outcome struct {
		init *initProcess
		pid  int
		err  error
	}
	prepared, forked := make(chan outcome), make(chan outcome, 1)
	work := func() {
		defer s.release()
		init, err := c.enterNamespaces()
		select {
		case prepared <- outcome{init: init, err: err}:
		case <-c.cancel:
			if init != nil {
				init.kill(c.reaper)
			}
			return
		}
		if err != nil {
			return
		}
		// An exec command gets memory of its own. If its container ran out of memory, the kernel could
		// kill the whole cgroup, and with it every process that shares memory with one in there.
		pid, err := s.fork(c.enter == nil)
		forked <- outcome{pid: pid, err: err}
		_ = c.report.Close() // ends the read below if there is no child
	}
	if c.plan.Namespaces != nil || c.enter != nil && c.enter.pid != nil {
		go inThread(work)
	} else {
		go work()
	}
	select {
	case o := <-prepared:
		c.init = o.init
		if o.err != nil {
			return 0, o.err
		}
	case <-c.cancel: // a mount can block for ever
		return 0, errKilled
	}
	first := make([]byte, 1)
	if n, _ := c.reports.Read(first); n == 1 && first[0] != atGate {
		c.earlyReport = first
	}
	if pid := s.pid.Load(); pid > 0 {
		return int(pid), nil
	}
	o := <-forked
	return o.pid, o.err
}

// enterNamespaces makes the calling thread's next child start in the container's namespaces.
func (c *child) enterNamespaces() (*initProcess, error) {
	switch {
	case c.plan.Namespaces != nil:
		return c.createNamespaces()
	case c.enter != nil && c.enter.pid != nil: // the child enters the others by itself
		return nil, unix.Setns(int(c.enter.pid.Fd()), unix.CLONE_NEWPID)
	}
	return nil, nil
}

// writeScript lists everything that the child does, from fork to exec.
func (c *child) writeScript(s *script) error {
	var fds []int
	pass := func(fd uintptr) uintptr {
		fds = append(fds, int(fd))
		return uintptr(len(fds) - 1)
	}
	for _, f := range c.streams {
		pass(f.Fd())
	}
	pass(c.gate.Fd())
	pass(c.report.Fd())
	var data, users uintptr
	if c.function != "" {
		data = pass(c.data.Fd())
	}
	if c.users != nil {
		users = pass(c.users.Fd())
	}
	var cgroups, entered []uintptr
	for _, fd := range s.openCgroups(c.plan.Cgroups) {
		cgroups = append(cgroups, pass(uintptr(fd)))
	}
	if c.enter != nil {
		for _, f := range c.enter.files {
			entered = append(entered, pass(f.Fd()))
		}
	}
	if err := s.passFiles(fds); err != nil {
		return err
	}
	for _, fd := range cgroups {
		s.add(optional, unix.SYS_WRITE, "join a cgroup", fd, pin(s, &[1]byte{'0'}), 1)
	}
	s.add(required, unix.SYS_SETSID, "session")
	s.resetSignals()
	s.add(required, unix.SYS_WRITE, "report", reportFD, pin(s, &[1]byte{atGate}), 1)
	s.expect(1, unix.SYS_READ, "the start was called off", gateFD, pin(s, new([1]byte)), 1)

	for i, fd := range entered {
		s.add(required, unix.SYS_SETNS, "enter the container's "+c.enter.names[i]+" namespace", fd, 0)
	}
	if hasCgroupNamespace(c.plan) || c.enter != nil && c.enter.newCgroup {
		// The child is in the container's cgroups by now, and they become the root of its view.
		s.add(required, unix.SYS_UNSHARE, "cgroup namespace", unix.CLONE_NEWCGROUP)
	}
	if c.terminal {
		s.add(required, unix.SYS_IOCTL, "terminal", 0, unix.TIOCSCTTY, 0)
	}
	if c.function != "" { // dup3 leaves the copy open across exec
		s.add(required, unix.SYS_DUP3, "data", data, dataDescriptor, 0)
	}
	if err := s.applyPlan(c.plan); err != nil {
		return err
	}
	// No task can see the first process of a new PID namespace. That process shares the dumpable flag
	// with its supervisor, which must keep it set in a user namespace.
	protect := c.plan.Namespaces == nil || os.Geteuid() == 0
	if err := s.dropPrivileges(c.plan, users, protect); err != nil {
		return err
	}
	s.add(required, unix.SYS_RT_SIGPROCMASK, "unblock signals", unix.SIG_SETMASK, pin(s, &unix.Sigset_t{}), 0, sigsetSize)
	s.add(required, unix.SYS_WRITE, "report", reportFD, pin(s, &[1]byte{aboutToExec[0]}), 1)
	if c.canSetUpJob() {
		s.setUpJob(c.plan)
	}
	return c.addExec(s)
}

// openCgroups opens the cgroups that the child joins by itself, and returns the files of cgroup v1.
// The isolator moves the child into any that cannot be opened.
func (s *script) openCgroups(c *isolation.Cgroups) (tasks []int) {
	if c == nil {
		return nil
	}
	for _, path := range c.Tasks {
		if fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CLOEXEC, 0); err == nil {
			tasks, s.owned = append(tasks, fd), append(s.owned, fd)
		}
	}
	if c.Folder != "" {
		if fd, err := unix.Open(c.Folder, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0); err == nil {
			s.cgroupFD, s.owned = fd, append(s.owned, fd)
		}
	}
	return tasks
}

// applyPlan sets the umask, the working directory and the resource limits.
func (s *script) applyPlan(p *isolation.Plan) error {
	s.add(required, unix.SYS_UMASK, "umask", uintptr(p.Umask))
	dir, err := s.cString(p.Directory)
	if err != nil {
		return fmt.Errorf("sandbox: %w", err)
	}
	s.add(required, unix.SYS_CHDIR, "sandbox", dir)
	for _, l := range p.Rlimits {
		which, want, err := limitOf(l)
		if err != nil {
			return fmt.Errorf("limit %s: %w", l.Name, err)
		}
		s.add(required, unix.SYS_PRLIMIT64, "limit "+l.Name, 0, uintptr(which), pin(s, want), 0)
	}
	return nil
}

// addExec ends the script with an exec for each place where the program may be, and sets c.explain.
func (c *child) addExec(s *script) error {
	p := c.plan
	program, argv, err := programOf(p, c.function)
	if err != nil {
		return err
	}
	args, err := s.cStrings(argv)
	if err != nil {
		return fmt.Errorf("arguments: %w", err)
	}
	environment, err := s.cStrings(p.Environment)
	if err != nil {
		return fmt.Errorf("environment: %w", err)
	}
	paths, searched := programPaths(p, program), !strings.Contains(program, "/")
	notFound := func(why error) string {
		return fmt.Sprintf("%.200s: %v in PATH %.1000s", program, why, p.Getenv("PATH"))
	}
	if len(paths) == 0 {
		return errors.New(notFound(fs.ErrNotExist))
	}
	files := make([]uintptr, len(paths))
	for i, path := range paths {
		if files[i], err = s.cString(path); err != nil {
			return fmt.Errorf("program: %w", err)
		}
		s.add(searching, unix.SYS_EXECVE, "exec", files[i], args, environment)
	}
	s.reportHead(files)

	c.explain = func(report []byte) string {
		f := s.failure(report)
		c.cause = startCause{Errno: f.errno, NoProgram: f.exec && f.errno == syscall.ENOENT}
		exhausted := searched && uint64(searching)>>min(f.errno, 63)&1 != 0
		switch {
		case !f.exec:
			return f.String()
		case len(f.head) > 0 && !f.denied:
			return fmt.Sprintf("%.200s: %v", argv[0], missingInterpreter(f.head))
		case exhausted && f.denied:
			return notFound(fs.ErrPermission)
		case exhausted:
			return notFound(fs.ErrNotExist)
		case f.errno == syscall.E2BIG:
			return fmt.Sprintf("%.200s: %v", argv[0], tooBig(argv, p.Environment))
		case f.errno == syscall.ENOEXEC:
			return fmt.Sprintf("%.200s: %v", argv[0], wrongFormat(p))
		}
		return fmt.Sprintf("%.200s: %v", argv[0], f.errno)
	}
	return nil
}

// reportHead ends a script with calls that report the beginning of the first of the files that exists.
// Exec gives ENOENT for a missing interpreter too, and only the child has the task's view and rights.
func (s *script) reportHead(files []uintptr) {
	before := len(s.calls)
	here := unix.AT_FDCWD
	s.add(optional, unix.SYS_CLOSE, "", 0) // so the first open that succeeds returns 0
	for _, file := range files {
		s.add(optional, unix.SYS_OPENAT, "", uintptr(here), file, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_NOCTTY|unix.O_LARGEFILE)
	}
	s.add(optional, unix.SYS_SENDFILE, "", reportFD, 0, 0, headSize)
	s.probes = len(s.calls) - before
}

// programPaths returns the places where a program may be, in the order of the plan's PATH.
func programPaths(p *isolation.Plan, program string) (paths []string) {
	if strings.Contains(program, "/") {
		return []string{program}
	}
	for _, dir := range filepath.SplitList(p.Getenv("PATH")) {
		paths = append(paths, cmp.Or(dir, ".")+"/"+program)
	}
	return paths
}

// argumentLimits says how much execve takes: a quarter of the stack's limit but at most 6 MiB, and
// 32 pages for one string.
func argumentLimits() string {
	total := uint64(6 << 20)
	var stack syscall.Rlimit
	if syscall.Getrlimit(unix.RLIMIT_STACK, &stack) == nil {
		total = min(total, max(uint64(stack.Cur)/4, 128<<10))
	}
	return fmt.Sprintf("%d, and for one %d", total, 32*unix.Getpagesize())
}
