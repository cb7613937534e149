//go:build amd64 && !meros_debug

package supervisor

import (
	"math"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
)

// A minder is a supervisor that is a fork and not a program: it makes system calls and nothing else, as what it forks does until it is the task. That
// is enough for most containers from their start to their end, and takes next to nothing: no program to start, no threads, no memory of its own but a
// few pages. For anything else it grows up: it becomes the supervisor that is a program, with the same number, the same children and the same
// descriptors, which goes on where it has stopped.
//
// What is here lies in one piece of memory, which the slave has filled in, and holds no pointer that a program of Go would follow.
type minder struct {
	task  roll
	texts [mindedTexts]uintptr
	order uintptr // length of textOrder
	apart uintptr // flags of the namespaces that the first process begins in; zero: it has none of its own
	mindedState
}

// What the texts of a minder are, as addresses of C strings or of arrays of them.
const (
	textRun         = iota // the run's file
	textClaim              // the claim on the run
	textClaimed            // what the claim says where it cannot be another name of the run's file
	textProgram            // what a minder becomes that grows up, and with what arguments and environment
	textArguments          //
	textEnvironment        //
	textOrder              // an orderRead as JSON, so that an upgrade survives damage to the run's file
	mindedTexts
)

// Which descriptors a minder has, in the order in which the slave gives them. Those from givenTask on are only for the task.
const (
	mindedSignals = orderDescriptor // what was the nursery's

	givenFirst   = 5
	givenSlave   = givenFirst + iota - 2 // the connection to the slave
	givenDoor                            // where other slaves connect, and sessions
	givenRun                             // the run's file
	givenLogs                            // stdout and stderr in the sandbox
	_                                    //
	givenOutput                          // and what the task prints there
	_                                    //
	givenGate                            // the task's gate, where it reports, too
	givenTask                            // the task's end of it
	givenPrint                           // and what the task prints to
	_                                    //
	givenCgroups                         // the files of the cgroups that it joins
)

// Which of a minder's descriptors are polled.
const (
	pollSignals = iota
	pollSlave
	pollDoor
	pollGate
	pollOutput
	_
	polled
)

// mindedState is what a minder knows, and hands on if it grows up.
type mindedState struct {
	Limit  int64    // of each file of output, in bytes
	Sizes  [2]int64 // of the files of output
	Whole  [2]bool  // what was written last ended a line
	Lost   [2]int64 // how many bytes a file did not take
	Why    [2]int32 // and the error
	PID    int32    // of the first process; zero: there is none
	Failed int32    // why not, as an error
	Opened bool     // the gate
	Began  bool     // the first process is the task
	Ended  bool     // it is reaped
	Status uint32   // with this
	Alone  bool     // there is no slave

	Stopping bool // the task has got its stop signal
	Killed   bool // and SIGKILL, or only that

	Tasks int // how many files of cgroups were given

	// What a first process with namespaces of its own has reported. What others have can be read again.
	Report   [16]byte
	Reported uintptr

	stat     [512]byte // what the system says of the first process, for slaves: it names it for ever
	statSize uintptr
	polls    [polled]unix.PollFd
	patience int64         // how long the first process waits at the gate when there is no slave, in nanoseconds
	left     unix.Timespec // of that
	pause    unix.Timespec
	path     [32]byte
	end      [len(endTemplate)]byte
	signals  unix.Sigset_t // that are for a minder
	held     unix.Sigset_t // that wait for one that grows up
	action   signalAction
	message  [128]byte // a signal's, as large as the system has it
	buffer   [2048]byte
}

// endTemplate is the record of an exit. The checksum, which is that of everything behind it, and the numbers are filled in.
const (
	endTemplate = `exit 0000000000000000 {"Exit":{"Code":0  ,"Signal":0  }}` + "\n"
	endChecksum = len("exit ")
	endBody     = endChecksum + 16 + 1
	endCode     = endBody + len(`{"Exit":{"Code":`)
	endSignal   = endCode + len(`0  ,"Signal":`)
)

// statTemplate is the file in which the system describes a process; slashes before its number do no harm.
const (
	statTemplate = "/proc////////////stat\x00"
	statNumber   = len("/proc/")
)

// sayStarted is what a minder says behind the description of the first process when that is the task.
const sayStarted = "started\n"

// newMinder returns a minder that only lacks what is particular about its container.
func newMinder(plan *isolation.Plan, patience time.Duration) *minder {
	m := &minder{task: *newRoll(plan)}
	m.task.keep = append(m.task.keep, m) // so that it is not on a stack, which can move
	m.patience = int64(patience)
	copy(m.path[:], statTemplate)
	copy(m.end[:], endTemplate)
	m.pause.Nsec = 100e6
	for _, sig := range []syscall.Signal{syscall.SIGCHLD, syscall.SIGTERM} {
		m.signals.Val[0] |= 1 << (sig - 1)
	}
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM} {
		m.held.Val[0] |= 1 << (sig - 1)
	}
	for i, fd := range []int32{mindedSignals, givenSlave, givenDoor, givenGate, givenOutput, givenOutput + 1} {
		m.polls[i] = unix.PollFd{Fd: fd, Events: unix.POLLIN}
	}
	if m.polls[pollGate].Events = unix.POLLRDHUP; plan.Namespaces != nil {
		m.apart, m.polls[pollGate].Events = newNamespaces, unix.POLLIN
	}
	return m
}

// From here on everything runs in a fork of a program of Go, under the rules of forkAndCall: system calls, and no function that might grow the stack,
// allocate, lock or panic.

//go:nosplit
//go:norace
//go:nocheckptr
func system(number, a, b, c, d uintptr) (uintptr, syscall.Errno) {
	n, _, errno := syscall.RawSyscall6(number, a, b, c, d, 0, 0)
	return n, errno
}

//go:nosplit
//go:norace
//go:nocheckptr
func leave(status uintptr) {
	for {
		system(unix.SYS_EXIT_GROUP, status, 0, 0, 0)
	}
}

const here = ^uintptr(99) // AT_FDCWD

// mind is a minder's whole life. Until it has claimed the run it may fail and say nothing: then the slave has another supervisor do it.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) mind() {
	system(unix.SYS_CLOSE, orderDescriptor, 0, 0, 0)
	system(unix.SYS_RT_SIGACTION, uintptr(syscall.SIGCHLD), uintptr(unsafe.Pointer(&m.action)), 0, signalSet)
	system(unix.SYS_SETSID, 0, 0, 0, 0)
	if _, e := system(unix.SYS_PRCTL, unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0); e != 0 {
		leave(1)
	}
	if fd, e := system(unix.SYS_SIGNALFD4, ^uintptr(0), uintptr(unsafe.Pointer(&m.signals)), signalSet, unix.SFD_CLOEXEC|unix.SFD_NONBLOCK); e != 0 || fd != mindedSignals {
		leave(1)
	}
	_, _, e := syscall.RawSyscall6(unix.SYS_LINKAT, here, m.texts[textRun], here, m.texts[textClaim], 0, 0)
	if e != 0 && e != syscall.EEXIST {
		_, e = system(unix.SYS_SYMLINKAT, m.texts[textClaimed], here, m.texts[textClaim], 0)
	}
	if e != 0 { // a slave that was restarted has decided otherwise
		leave(0)
	}
	m.start()
	for {
		n, _, e := syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&m.polls)), polled, m.untilAbandoned(), 0, 0, 0)
		if e != 0 {
			continue
		}
		if n == 0 {
			m.kill(syscall.SIGKILL) // nobody has come for it
			continue
		}
		for i := range m.Sizes {
			if m.polls[pollOutput+i].Revents != 0 {
				m.copy(i)
			}
		}
		if m.polls[pollGate].Revents != 0 {
			m.learn()
		}
		if m.polls[pollSlave].Revents != 0 {
			m.listen()
		}
		if m.polls[pollDoor].Revents != 0 {
			m.answer()
		}
		if m.polls[pollSignals].Revents != 0 {
			m.reap()
		}
	}
}

// untilAbandoned is how long to wait at most, for as long as nobody has opened the gate nor is there to do it.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) untilAbandoned() uintptr {
	if m.Opened || !m.Alone {
		return 0
	}
	m.left.Sec, m.left.Nsec = m.patience/1e9, m.patience%1e9 // the system counts it down
	return uintptr(unsafe.Pointer(&m.left))
}

// start forks the first process.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) start() {
	r := &m.task
	pid, e := uintptr(0), syscall.ENOSYS
	if r.into > 0 {
		pid, e = forkAndCall(unix.SYS_CLONE3, [2]uintptr{uintptr(unsafe.Pointer(&r.clone)), unsafe.Sizeof(r.clone)}, r)
	}
	if e != 0 {
		pid, e = forkAndCall(unix.SYS_CLONE, [2]uintptr{m.apart | uintptr(syscall.SIGCHLD)}, r)
	}
	system(unix.SYS_CLOSE_RANGE, givenTask, math.MaxUint32, 0, 0)
	if e != 0 {
		m.Failed = int32(e)
		m.grow()
	}
	m.PID = int32(pid)
	for i, n := statNumber+9, pid; n > 0 && i >= statNumber; i, n = i-1, n/10 {
		m.path[i&31] = byte('0' + n%10)
	}
	fd, e := system(unix.SYS_OPENAT, here, uintptr(unsafe.Pointer(&m.path)), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if e == 0 {
		m.statSize, e = system(unix.SYS_READ, fd, uintptr(unsafe.Pointer(&m.stat)), unsafe.Sizeof(m.stat), 0)
		system(unix.SYS_CLOSE, fd, 0, 0, 0)
	}
	if e != 0 {
		m.grow()
	}
	m.describe()
}

// describe tells a slave which process it is about.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) describe() {
	system(unix.SYS_SENDTO, givenSlave, uintptr(unsafe.Pointer(&m.stat)), m.statSize, unix.MSG_NOSIGNAL|unix.MSG_DONTWAIT)
	if m.Began {
		m.say()
	}
}

//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) say() {
	for i := 0; i < len(sayStarted); i++ {
		m.message[i] = sayStarted[i]
	}
	system(unix.SYS_SENDTO, givenSlave, uintptr(unsafe.Pointer(&m.message)), uintptr(len(sayStarted)), unix.MSG_NOSIGNAL|unix.MSG_DONTWAIT)
}

// learn looks at what the first process has reported, now that it has closed its end. Only aboutToStart means that it is the task.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) learn() {
	if m.apart != 0 {
		m.hear()
		return
	}
	n, e := system(unix.SYS_RECVFROM, givenGate, uintptr(unsafe.Pointer(&m.message)), unsafe.Sizeof(m.message), unix.MSG_PEEK|unix.MSG_DONTWAIT)
	if e != 0 || n != 1 || m.message[0] != aboutToStart[0] {
		m.grow()
	}
	m.Began = true
	m.polls[pollGate].Fd = -1
	m.say()
}

// hear takes in what a first process reports that stays beside the task: aboutToStart and isStarted, and in the end the task's status.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) hear() {
	n, e := system(unix.SYS_RECVFROM, givenGate, uintptr(unsafe.Pointer(&m.message)), unsafe.Sizeof(m.message), unix.MSG_DONTWAIT)
	if e == syscall.EAGAIN {
		return
	}
	if e != 0 || n == 0 {
		m.polls[pollGate].Fd = -1
		if !m.Began {
			m.grow()
		}
		return
	}
	for i := uintptr(0); i < n && i < unsafe.Sizeof(m.message) && m.Reported < unsafe.Sizeof(m.Report); i++ {
		m.Report[m.Reported%unsafe.Sizeof(m.Report)] = m.message[i]
		m.Reported++
	}
	if m.Report[0] != aboutToStart[0] || m.Reported > 1 && m.Report[1] != isStarted[0] {
		m.grow()
	}
	if m.Reported > 1 && !m.Began {
		m.Began = true
		m.say()
	}
}

// listen does what the slave says, a line each, of which the first letter is enough, until there is nothing more, or no slave. A session is not for a
// minder.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) listen() {
	for {
		n, e := system(unix.SYS_RECVFROM, givenSlave, uintptr(unsafe.Pointer(&m.message)), unsafe.Sizeof(m.message), unix.MSG_PEEK|unix.MSG_DONTWAIT)
		if e == syscall.EAGAIN {
			return
		}
		if e != 0 || n == 0 {
			m.Alone = true
			m.polls[pollSlave].Fd = -1
			return
		}
		begins := true
		for i := uintptr(0); i < n && i < unsafe.Sizeof(m.message); i++ {
			if begins {
				m.obey(m.message[i])
			}
			begins = m.message[i] == '\n'
		}
		system(unix.SYS_RECVFROM, givenSlave, uintptr(unsafe.Pointer(&m.message)), n, 0)
	}
}

//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) obey(letter byte) {
	switch letter {
	case saySession[0]:
		m.grow()
	case sayGo[0]:
		if !m.Opened {
			m.Opened = true
			system(unix.SYS_SENDTO, givenGate, uintptr(unsafe.Pointer(&m.task.starting)), 1, unix.MSG_NOSIGNAL)
		}
	case sayTerm[0]:
		m.ask()
	case sayKill[0]:
		m.kill(syscall.SIGKILL)
	}
}

// ask asks the task to end; before there is one, a polite end is a sure one.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) ask() {
	if !m.Began {
		m.kill(syscall.SIGKILL)
		return
	}
	m.Stopping = true
	sig := m.task.stopSignal
	if m.apart != 0 {
		sig = uintptr(syscall.SIGTERM) // init translates it
	}
	system(unix.SYS_KILL, -uintptr(m.PID), sig, 0, 0)
}

// kill ends the first process and its group. Who is left when it is reaped is for the program to find.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) kill(sig syscall.Signal) {
	m.Killed = true
	system(unix.SYS_KILL, -uintptr(m.PID), uintptr(sig), 0, 0)
	system(unix.SYS_KILL, uintptr(m.PID), uintptr(sig), 0, 0)
}

// answer lets a slave in that was started again. Whoever comes while there is one wants more than a minder can do.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) answer() {
	if !m.Alone {
		m.grow()
	}
	fd, e := system(unix.SYS_ACCEPT4, givenDoor, 0, 0, unix.SOCK_CLOEXEC)
	if e != 0 {
		return
	}
	system(unix.SYS_DUP3, fd, givenSlave, unix.O_CLOEXEC, 0)
	system(unix.SYS_CLOSE, fd, 0, 0, 0)
	m.Alone = false
	m.polls[pollSlave].Fd = givenSlave
	m.describe()
}

// copy passes on a piece of what the task has printed, and reports whether there was any. A file that would become too large, or does not take it, is
// for the program to see to.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) copy(i int) bool {
	i &= 1
	if m.Sizes[i]+int64(len(m.buffer)) > m.Limit {
		m.grow()
	}
	n, e := system(unix.SYS_READ, uintptr(givenOutput+i), uintptr(unsafe.Pointer(&m.buffer)), unsafe.Sizeof(m.buffer), 0)
	if e == syscall.EAGAIN {
		return false
	}
	if e != 0 || n == 0 {
		m.polls[pollOutput+i].Fd = -1
		return false
	}
	for done := uintptr(0); done < n; {
		w, e := system(unix.SYS_WRITE, uintptr(givenLogs+i), uintptr(unsafe.Pointer(&m.buffer))+done, n-done, 0)
		if e != 0 || w == 0 {
			m.Lost[i], m.Why[i] = int64(n-done), int32(e)
			m.grow()
		}
		done += w
		m.Sizes[i] += int64(w)
	}
	m.Whole[i] = m.buffer[(n-1)%uintptr(len(m.buffer))] == '\n'
	return true
}

// mostReaped bounds how many processes are reaped before something is done about them.
const mostReaped = 1000

// reap reaps what has ended, and ends when there is nothing more.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) reap() {
	for {
		_, e := system(unix.SYS_READ, mindedSignals, uintptr(unsafe.Pointer(&m.message)), unsafe.Sizeof(m.message), 0)
		if e != 0 {
			break
		}
		if m.message[0] == byte(syscall.SIGTERM) { // of a host that shuts down, say
			m.ask()
		}
	}
	for range mostReaped {
		var pid uintptr
		var e syscall.Errno
		pid, e = system(unix.SYS_WAIT4, ^uintptr(0), uintptr(unsafe.Pointer(&m.task.waited)), unix.WNOHANG, 0)
		if e == syscall.ECHILD {
			m.finish()
		}
		if pid == 0 {
			break
		}
		if e == 0 && int32(pid) == m.PID {
			m.Ended, m.Status = true, m.task.waited
		}
	}
	if m.Ended {
		m.grow()
	}
}

// finish writes down how the task has ended, when nothing of it runs any more, and ends.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) finish() {
	for range m.Report { // all of it is there, and its end
		if m.polls[pollGate].Fd >= 0 {
			m.learn()
		}
	}
	if m.Reported == 4 {
		m.Status = uint32(m.Report[2]) | uint32(m.Report[3])<<8
	}
	for i := range m.Sizes {
		for m.polls[pollOutput+i].Fd >= 0 && m.copy(i) {
		}
		if m.polls[pollOutput+i].Fd >= 0 { // somebody else can still print
			m.grow()
		}
	}
	at, n := endCode, (m.Status>>8)&0xff
	if m.Status&0x7f != 0 {
		at, n = endSignal, m.Status&0x7f
	}
	last := at
	for rest := n; rest > 9; rest /= 10 {
		last++
	}
	for i := last; i >= at; i-- {
		m.end[i%len(m.end)] = byte('0' + n%10)
		n /= 10
	}
	sum := uint64(14695981039346656037)
	for i := range m.end {
		if i < endChecksum-1 || i >= endBody && i < len(m.end)-1 {
			sum = (sum ^ uint64(m.end[i])) * 1099511628211
		}
	}
	for i := endChecksum + 15; i >= endChecksum; i-- {
		digit := byte(sum & 15)
		sum >>= 4
		if digit > 9 {
			digit += 'a' - '0' - 10
		}
		m.end[i%len(m.end)] = '0' + digit
	}
	if written, e := system(unix.SYS_WRITE, givenRun, uintptr(unsafe.Pointer(&m.end)), unsafe.Sizeof(m.end), 0); e != 0 || written != unsafe.Sizeof(m.end) {
		m.grow()
	}
	leave(0)
}

// grow makes the minder the program, which reads what the minder knows where it would else have its orders from.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (m *minder) grow() {
	for {
		fd, e := system(unix.SYS_MEMFD_CREATE, m.texts[textClaimed], 0, 0, 0)
		if e == 0 {
			system(unix.SYS_WRITE, fd, uintptr(unsafe.Pointer(&m.mindedState)), unsafe.Sizeof(m.mindedState), 0)
			system(unix.SYS_WRITE, fd, m.texts[textOrder], m.order, 0)
			system(unix.SYS_LSEEK, fd, 0, 0, 0)
			system(unix.SYS_DUP3, fd, orderDescriptor, 0, 0)
			system(unix.SYS_CLOSE, fd, 0, 0, 0)
			for fd := uintptr(givenFirst); fd < givenTask; fd++ {
				system(unix.SYS_FCNTL, fd, unix.F_SETFD, 0, 0)
			}
			system(unix.SYS_RT_SIGPROCMASK, unix.SIG_SETMASK, uintptr(unsafe.Pointer(&m.held)), 0, signalSet)
			system(unix.SYS_EXECVE, m.texts[textProgram], m.texts[textArguments], m.texts[textEnvironment], 0)
		}
		// There is no memory for it, say. The task goes on, and so does the wish.
		system(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&m.pause)), 0, 0, 0)
	}
}
