package supervisor

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/host/mpi"
	"github.com/meros-project/meros/isolation"
)

// jobFileFDs are the child's descriptors of a job's two output files, before they become its streams.
var jobFileFDs = [2]uintptr{heldOutputFD, reportFD + 1}

// canSetUpJob reports whether the child may do the work of runJobStarter itself.
//
// Until exec the child shares the supervisor's memory. It may therefore open a path of the user's
// choice only if file modes keep it out of /proc/self/mem.
func (c *child) canSetUpJob() bool {
	p := c.plan
	isJob := c.function == "" && p.Program == "" && len(p.Argv) >= 8 && p.Argv[0] == jobvars.Starter
	if !isJob || c.enter != nil || !isUnprivileged(p) {
		return false
	}

	dir, program := p.Argv[1], p.Argv[6]
	repeatable := dir == "" || filepath.IsAbs(dir) // the starter may have to enter it again
	replaces := p.Argv[2] == jobvars.Replace || p.Argv[4] == jobvars.Replace
	temporary := mayBeTemporary(p, p.Argv[3]) || mayBeTemporary(p, p.Argv[5])
	return repeatable && !replaces && !temporary && program != mpi.Program && program != slurmAgentName
}

// mayBeTemporary reports whether an output file's path is below a private temporary directory, or in
// an image. Only the starter can tell whether a volume covers that place.
func mayBeTemporary(p *isolation.Plan, name string) bool {
	if name == "" || p.Namespaces == nil {
		return false
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(cmp.Or(p.Argv[1], p.Directory), name)
	}
	isAbove := func(dir string) bool { return strings.HasPrefix(filepath.Clean(name), dir+"/") }
	if p.Rootfs != "" {
		onVolume := slices.ContainsFunc(p.Mounts, func(m isolation.Mount) bool { return isAbove(m.Target) })
		return !onVolume && !isAbove(isolation.SandboxPath)
	}
	return isAbove("/dev/shm") || slices.ContainsFunc(p.Namespaces.Temporary, isAbove)
}

// setUpJob adds the work of runJobStarter to a script that has dropped its privileges, which saves
// starting the host program. The real starter explains every failure, and must be added next.
func (s *script) setUpJob(p *isolation.Plan) {
	dir, files, command := p.Argv[1], p.Argv[2:6], p.Argv[6:]
	job := &isolation.Plan{Environment: slices.DeleteFunc(slices.Clone(p.Environment), func(variable string) bool {
		return strings.HasPrefix(variable, roleVariable+"=")
	})}

	opening := len(s.calls)
	if dir != "" {
		s.add(required, unix.SYS_CHDIR, "working directory", s.jobString(dir))
		job.Setenv("PWD", dir)
	}
	for i, fd := range jobFileFDs {
		mode, name := files[2*i], files[2*i+1]
		if name == "" {
			continue
		}
		if dir != "" && !filepath.IsAbs(name) { // so that a link in dir is noticed too
			name = dir + "/" + name
		}
		s.openJobFile(fd, mode, name)
	}
	opened := len(s.calls)

	for i, fd := range jobFileFDs {
		name, stream := files[2*i+1], uintptr(1+i)
		if name == "" {
			continue
		}
		if !filepath.IsAbs(name) {
			name = filepath.Join(cmp.Or(dir, p.Directory), name)
		}
		notice := redirectNotice(i, filepath.Clean(name), hostnameOf(p))
		s.add(optional, unix.SYS_WRITE, "notice", stream, s.jobString(notice), uintptr(len(notice)))
		s.add(required, unix.SYS_DUP3, "redirect", fd, stream, 0)
		s.add(optional, unix.SYS_CLOSE, "redirect", fd)
	}

	searchBegins := len(s.calls)
	argv, environment := s.jobStrings(command[1:]), s.jobStrings(job.Environment)
	for _, path := range programPaths(p, command[0]) {
		s.add(searching, unix.SYS_EXECVE, "exec", s.jobString(path), argv, environment)
	}
	s.fallBack(searchBegins, len(s.calls))

	// This starter only has to say why the program cannot run, so it gets no directory and no files.
	starter, _ := self()
	job.Setenv(roleVariable, jobvars.Starter)
	argv = s.jobStrings(append([]string{jobvars.Starter, "", "", "", "", ""}, command...))
	s.add(required, unix.SYS_EXECVE, "exec", s.jobString(starter), argv, s.jobStrings(job.Environment))
	s.fallBack(opening, opened)
}

// openJobFile opens an output file as fd. It leaves two kinds to the starter: a FIFO without a
// reader, which would delay the task's start, and paths with links, which may lead to the child's
// own descriptors, as /dev/fd/4 does, or into a private temporary directory.
func (s *script) openJobFile(fd uintptr, mode, name string) {
	how := &unix.OpenHow{Flags: unix.O_WRONLY | unix.O_CREAT | unix.O_APPEND | unix.O_NONBLOCK | unix.O_LARGEFILE,
		Mode: 0o666, Resolve: unix.RESOLVE_NO_SYMLINKS}
	if mode == jobvars.Truncate {
		how.Flags |= unix.O_TRUNC
	}
	if fd != heldOutputFD {
		how.Flags |= unix.O_CLOEXEC
	}

	cwd := unix.AT_FDCWD
	s.add(optional, unix.SYS_CLOSE, "output file", fd) // it is then the lowest free descriptor
	s.expect(fd, unix.SYS_OPENAT2, "output file", uintptr(cwd), s.jobString(name), pin(s, how), unsafe.Sizeof(*how))
	s.add(required, unix.SYS_FCNTL, "output file", fd, unix.F_SETFL, unix.O_APPEND)
}

// jobString and jobStrings ignore a NUL in their text, because addExec then refuses the whole script.
func (s *script) jobString(text string) uintptr {
	at, _ := s.cString(text)
	return at
}

func (s *script) jobStrings(list []string) uintptr {
	at, _ := s.cStrings(list)
	return at
}

func hostnameOf(p *isolation.Plan) string {
	if p.Namespaces != nil && p.Namespaces.Hostname != "" {
		return p.Namespaces.Hostname
	}
	host, _ := os.Hostname()
	return host
}
