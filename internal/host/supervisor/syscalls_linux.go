package supervisor

import (
	"bytes"
	"encoding/binary"
	"math"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A call is one system call of a forked child. cloneAndRun reads these fields.
type call struct {
	number uintptr
	args   [6]uintptr
	// The call has passed if it returns want, or if accept has the bit of its errno. Bit 0 stands
	// for any success, and bit 63 for every higher errno too.
	want   uintptr
	accept uint64
	// result receives the return value, or the negated errno.
	result          *int32
	next, onFailure *call
}

// Values of call.accept.
const (
	exactly  = 0 // only call.want
	required = 1
	optional = math.MaxUint64
	// searching lets an exec go on to the next directory of PATH.
	searching = 1<<unix.ENOENT | 1<<unix.ENOTDIR | 1<<unix.EACCES | 1<<min(unix.ENAMETOOLONG, 63)
)

// A script is the fixed list of system calls that a child makes between fork and exec. The child
// has one thread of a Go program and locks that will never be released, so it can do nothing else.
//
// If a call fails, or the list ends, the child writes failureMark and the results of all calls to
// reportFD, and exits. Only fallBack lets it go on after a failure.
type script struct {
	calls    []call
	names    []string // of the calls, for error messages
	reportFD int
	cgroupFD int // the cgroup v2 directory in which the child starts; zero for none

	fallbacks []fallback
	probes    int // how many of the last calls only look into a failure

	cloneFlags uintptr        // in addition to those of fork
	exitSignal syscall.Signal // zero hides the child from the reaper

	// pid is set by the kernel before the child runs. It stays zero under some emulators.
	pid atomic.Int32

	pinner runtime.Pinner // holds all memory that the child reads
	owned  []int          // descriptors that were opened only for the child
}

// A fallback continues a script at calls[target] if one of calls[first:end] fails.
type fallback struct{ first, end, target int }

const (
	failureMark = "!!!!"
	notRun      = math.MinInt32 // the result of a call that was not reached

	lastSignal = 64
	sigsetSize = lastSignal / 8
)

// newScript returns a script with room for so many calls. It grows if there are more.
func newScript(reportFD, calls int) *script {
	return &script{calls: make([]call, 0, calls), names: make([]string, 0, calls), reportFD: reportFD, exitSignal: unix.SIGCHLD}
}

// pin returns the address of a value, which stays valid until the script is released.
func pin[T any](s *script, p *T) uintptr {
	s.pinner.Pin(p)
	return uintptr(unsafe.Pointer(p))
}

// release frees the script's memory and descriptors. Only failure may be called afterwards.
func (s *script) release() {
	s.pinner.Unpin()
	for _, fd := range s.owned {
		_ = unix.Close(fd)
	}
}

func (s *script) add(accept uint64, number uintptr, name string, args ...uintptr) {
	c := call{number: number, accept: accept}
	copy(c.args[:], args)
	s.calls, s.names = append(s.calls, c), append(s.names, name)
}

// expect adds a call that must return want.
func (s *script) expect(want, number uintptr, name string, args ...uintptr) {
	s.add(exactly, number, name, args...)
	s.calls[len(s.calls)-1].want = want
}

// fallBack continues the script at the call that is added next, if one of calls[first:end] fails.
func (s *script) fallBack(first, end int) {
	s.fallbacks = append(s.fallbacks, fallback{first, end, len(s.calls)})
}

// cString returns the address of a copy of text that ends with NUL.
func (s *script) cString(text string) (uintptr, error) {
	p, err := syscall.BytePtrFromString(text)
	if err != nil {
		return 0, err
	}
	return pin(s, p), nil
}

// cStrings returns the address of an array of C strings that ends with NULL.
func (s *script) cStrings(list []string) (uintptr, error) {
	joined := []byte(strings.Join(list, "\x00") + "\x00")
	if bytes.Count(joined, []byte{0}) != max(len(list), 1) {
		return 0, syscall.EINVAL
	}
	addresses := make([]uintptr, len(list)+1)
	at := pin(s, &joined[0])
	for i, text := range list {
		addresses[i] = at
		at += uintptr(len(text) + 1)
	}
	return pin(s, &addresses[0]), nil
}

// passFiles gives the child these descriptors as 0, 1, 2 and so on, and closes all others. Those
// above 2 are closed on exec. It must be the first step of a script.
func (s *script) passFiles(fds []int) error {
	move := func(to int) error {
		from := fds[to]
		if from < len(fds) { // it could be overwritten before its turn
			high, err := unix.FcntlInt(uintptr(from), unix.F_DUPFD_CLOEXEC, aboveFiles)
			if err != nil {
				return err
			}
			from, s.owned = high, append(s.owned, high)
		}
		flags := uintptr(0)
		if to > 2 {
			flags = unix.O_CLOEXEC
		}
		s.add(required, unix.SYS_DUP3, "pass a descriptor", uintptr(from), uintptr(to), flags)
		return nil
	}
	if err := move(s.reportFD); err != nil { // first, so that every later failure can be reported
		return err
	}
	for to := range fds {
		if to == s.reportFD {
			continue
		}
		if err := move(to); err != nil {
			return err
		}
	}
	return s.closeFrom(len(fds))
}

var hasCloseRange = sync.OnceValue(func() bool { return unix.CloseRange(math.MaxInt32, math.MaxInt32, 0) == nil })

// closeFrom closes the child's descriptors from first on. A child that waits at its gate would
// otherwise keep the pipes and sockets of other containers open.
func (s *script) closeFrom(first int) error {
	if hasCloseRange() {
		s.add(required, unix.SYS_CLOSE_RANGE, "close descriptors", uintptr(first), math.MaxUint32, 0)
		return nil
	}
	open, err := os.ReadDir("/proc/self/fd") // before Linux 5.9
	for _, entry := range open {
		if fd, _ := strconv.Atoi(entry.Name()); fd >= first {
			s.add(optional, unix.SYS_CLOSE, "close descriptors", uintptr(fd))
		}
	}
	return err
}

// A signalAction is the kernel's struct sigaction, which begins with the handler.
type signalAction [8]uintptr

// resetSignals restores the default action of every signal, also of those that were ignored when
// the slave was started, as under nohup. The signals stay blocked.
func (s *script) resetSignals() {
	action := pin(s, &signalAction{})
	for sig := uintptr(1); sig <= lastSignal; sig++ {
		s.add(optional, unix.SYS_RT_SIGACTION, "reset signals", sig, action, 0, sigsetSize)
	}
}

// link completes the script. It chains the calls, and appends those that report a failure.
func (s *script) link() {
	n := len(s.calls)
	results := make([]int32, 1+n+1) // the mark, the calls, and a spare for the two calls below
	results[0] = int32(binary.NativeEndian.Uint32([]byte(failureMark)))
	s.add(optional, unix.SYS_WRITE, "", uintptr(s.reportFD), pin(s, &results[0]), uintptr(4*(1+n)))
	s.add(optional, unix.SYS_EXIT_GROUP, "", exitNotStarted)
	report, exit := &s.calls[n], &s.calls[n+1]
	for i := range s.calls {
		c := &s.calls[i]
		c.result, c.next, c.onFailure = &results[1+min(i, n)], &s.calls[min(i+1, n+1)], report
		*c.result = notRun
	}
	for _, f := range s.fallbacks {
		for i := f.first; i < f.end; i++ {
			s.calls[i].onFailure = &s.calls[f.target]
		}
	}
	s.calls[0].onFailure = exit // reportFD is still one of the supervisor's own
	s.pinner.Pin(report)
}

// cloneArgs is the kernel's struct clone_args.
type cloneArgs struct {
	flags      uint64
	_          [2]uint64
	parentTID  uint64
	exitSignal uint64
	_          [5]uint64
	cgroup     uint64
}

// fork starts a child that runs the linked script, in the namespaces of the calling thread.
//
// With vfork it may block until the child has called exec or exited. The child then shares the
// supervisor's memory, as in os/exec, which saves about a third of the cost of a start.
func (s *script) fork(vfork bool) (int, error) {
	first, pidAddress := &s.calls[0], pin(s, &s.pid)
	flags := s.cloneFlags | unix.CLONE_PARENT_SETTID
	if vfork && canShareMemory {
		flags |= unix.CLONE_VM | unix.CLONE_VFORK
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var all, old unix.Sigset_t
	for i := range all.Val {
		all.Val[i] = ^all.Val[i]
	}
	// Go's signal handlers must never run in the child.
	if err := unix.PthreadSigmask(unix.SIG_SETMASK, &all, &old); err != nil {
		return 0, err
	}
	defer func() { _ = unix.PthreadSigmask(unix.SIG_SETMASK, &old, nil) }() // it worked a moment ago

	pid := -1
	if s.cgroupFD > 0 {
		args := &cloneArgs{flags: uint64(flags) | unix.CLONE_INTO_CGROUP, parentTID: uint64(pidAddress),
			exitSignal: uint64(s.exitSignal), cgroup: uint64(s.cgroupFD)}
		pid = cloneAndRun(unix.SYS_CLONE3, pin(s, args), unsafe.Sizeof(*args), 0, first)
	}
	if pid < 0 { // the isolator moves the child into its cgroup instead
		a1, a2 := flags|uintptr(s.exitSignal), uintptr(0)
		if runtime.GOARCH == "s390x" {
			a1, a2 = a2, a1
		}
		pid = cloneAndRun(unix.SYS_CLONE, a1, a2, pidAddress, first)
	}
	if pid < 0 {
		return 0, os.NewSyscallError("fork", syscall.Errno(-pid))
	}
	return pid, nil
}

// A failure describes the last call that a child made before it gave up.
type failure struct {
	name  string
	errno syscall.Errno // zero if the call returned another value than expected
	// exec is true if the child got as far as exec, and denied if any exec failed with EACCES.
	exec, denied bool
	head         []byte // see reportHead
}

func (f failure) String() string {
	if f.errno == 0 {
		return f.name
	}
	return f.name + ": " + f.errno.Error()
}

// failure decodes a child's report. Any other text is passed on as the name.
func (s *script) failure(report []byte) failure {
	calls := len(s.calls) - 2 // without those of link
	headEnd := max(len(report)-len(failureMark)-4*calls, 0)
	results, ok := bytes.CutPrefix(report[headEnd:], []byte(failureMark))
	if !ok || len(results) != 4*calls {
		return failure{name: strconv.Quote(string(report[:min(len(report), 200)]))}
	}
	f := failure{head: report[:headEnd]}
	for i := range calls - s.probes {
		result := int32(binary.NativeEndian.Uint32(results[4*i:]))
		if result == notRun {
			continue
		}
		f.name, f.errno = s.names[i], syscall.Errno(max(-result, 0))
		f.exec = s.calls[i].number == unix.SYS_EXECVE
		f.denied = f.denied || f.exec && f.errno == unix.EACCES
	}
	return f
}
