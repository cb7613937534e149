//go:build amd64 && !meros_debug

package supervisor

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A nursery is a process that forks minders. It was the host program for a moment: long enough to fork what makes system calls only, and ends with the
// slave.
type nursery struct {
	mu      sync.Mutex
	conn    *os.File // nil without a process
	process *os.Process
	base    uintptr // where its children have their memory
	broken  int     // how often it did not begin
}

// mostBroken is how often a nursery may fail to begin before the slave goes on without one.
const mostBroken = 3

// nurseryPatience is how long a nursery may take to begin, or to take what it is given.
const nurseryPatience = 10 * time.Second

var errNoNursery = errors.New("no fork server is available on this system")

// give has a minder forked with these descriptors. It claims the run in its own time, or never.
func (n *nursery) give(m *minder, fds []int) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		fresh := n.conn == nil
		if err := n.open(); err != nil {
			return err
		}
		b, err := imageOf(m, n.base)
		if err == nil && len(b) > imageRoom {
			err = fmt.Errorf("an image of %d bytes (allowed: %d)", len(b), imageRoom)
		}
		if err != nil {
			return err
		}
		err = unix.EINTR
		for errors.Is(err, unix.EINTR) { // as any signal does where there is a timeout
			err = unix.Sendmsg(int(n.conn.Fd()), b, unix.UnixRights(fds...), nil, unix.MSG_NOSIGNAL)
		}
		if err == nil {
			return nil
		}
		n.shut() // it was killed, say
		if fresh {
			n.broken++
			return os.NewSyscallError("sendmsg", err)
		}
	}
}

func (n *nursery) open() error {
	if n.conn != nil {
		return nil
	}
	if n.broken >= mostBroken {
		return errNoNursery
	}
	n.broken++
	null, err := os.Open(os.DevNull)
	if err != nil {
		return err
	}
	defer null.Close()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("socketpair", err)
	}
	mine, other := os.NewFile(uintptr(pair[0]), "nursery"), os.NewFile(uintptr(pair[1]), "slave")
	p, err := startSelf([]string{supervisorName, nurseryArgument}, []*os.File{null, null, null, other})
	_ = other.Close()
	if err == nil {
		_, _ = p.Wait() // where the host program reaps its children itself, it is gone already
	}
	patience := unix.NsecToTimeval(int64(nurseryPatience))
	for _, option := range []int{unix.SO_RCVTIMEO, unix.SO_SNDTIMEO} {
		if err == nil {
			err = unix.SetsockoptTimeval(pair[0], unix.SOL_SOCKET, option, &patience)
		}
	}
	var hello [16]byte
	if err == nil {
		size := 0
		err = unix.EINTR
		for errors.Is(err, unix.EINTR) {
			size, err = unix.Read(pair[0], hello[:])
		}
		if err == nil && size != len(hello) {
			err = errNoNursery
		}
	}
	if err == nil {
		n.process, err = os.FindProcess(int(binary.NativeEndian.Uint64(hello[:])))
	}
	if err != nil {
		return errors.Join(err, mine.Close())
	}
	n.conn, n.base, n.broken = mine, uintptr(binary.NativeEndian.Uint64(hello[8:])), 0
	return nil
}

// shut ends the process; its minders go on.
func (n *nursery) shut() {
	if n.conn != nil {
		_ = n.conn.Close()
		_ = n.process.Kill()
		_, _ = n.process.Wait()
		n.conn = nil
	}
}

// close ends it for good.
func (n *nursery) close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.shut()
	n.broken = mostBroken
}

// imageRoom is how much memory a minder has, in bytes. What needs more has a program as its supervisor.
const imageRoom = 64 << 10

// A nurse is what the process of a nursery needs.
type nurse struct {
	hello    [2]uintptr // its number, and where its children have their memory
	message  unix.Msghdr
	piece    unix.Iovec
	control  [1024]byte // descriptors
	children signalAction
	action   signalAction
	minder   *minder
	memory   [mostMemory]region // that only a program of Go needs
}

// A region of memory is given back for good, or only what is in it.
type region struct {
	from, to uintptr
	whole    bool
}

const (
	nurseRoom  = 16 << 10 // in which it lies, behind the memory of its children
	mostMemory = 512
	nearStack  = 16 << 10 // how far from where it stands a process's stack is kept
)

// goMemory finds the memory that only a program of Go needs. What a fork costs, and its end, is mostly what there is of it: pages, and the regions that
// the system keeps a record of, of which a program has some seventy, and what is left of it eight.
func (n *nurse) goMemory() error {
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return err
	}
	// Where the C library has a thread's own memory, the system may write, too: to a restartable sequence. The list of robust locks lies beside it.
	var thread, size uintptr
	if _, _, errno := unix.RawSyscall(unix.SYS_GET_ROBUST_LIST, 0, address(&thread), address(&size)); errno != 0 {
		return os.NewSyscallError("get_robust_list", errno)
	}
	program, last := "", uintptr(0) // the program's file, and where its memory ends
	i := 0
	for line := range strings.Lines(string(maps)) {
		var p region
		var rights string
		if _, err := fmt.Sscanf(line, "%x-%x %s", &p.from, &p.to, &rights); err != nil {
			return err
		}
		_, file, _ := strings.Cut(line, "/")
		if program == "" {
			program = file // it is the first
		}
		own := file != "" && file == program || file == "" && p.from == last
		if own {
			last = p.to
		}
		has := func(at uintptr) bool { return p.from <= at && at < p.to }
		p.whole = !own && !has(thread)
		if has(address(n.minder)) || own && rights != "rw-p" || i == len(n.memory) || strings.HasSuffix(line, "[vsyscall]\n") {
			continue
		}
		n.memory[i] = p
		i++
	}
	return nil
}

// beNursery makes of this process, a copy of the host program, the parent of a nursery, which is the slave's child as well.
func beNursery() int {
	guard(supervisorName)
	room, err := unix.Mmap(-1, 0, imageRoom+nurseRoom, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return 1
	}
	n := (*nurse)(unsafe.Pointer(&room[imageRoom]))
	n.minder = (*minder)(unsafe.Pointer(&room[0]))
	n.hello[1] = address(n.minder)
	n.piece.Base = &room[0]
	n.piece.SetLen(imageRoom)
	n.message.Iov, n.message.Iovlen, n.message.Control = &n.piece, 1, &n.control[0]
	n.children[0] = 1 // to be ignored: then nobody need reap them
	runtime.LockOSThread()
	_ = os.WriteFile("/proc/thread-self/comm", []byte(supervisorName), 0)
	var all, old unix.Sigset_t
	for i := range all.Val {
		all.Val[i] = ^all.Val[i]
	}
	if err := unix.PthreadSigmask(unix.SIG_SETMASK, &all, &old); err != nil {
		return 1
	}
	if err := n.goMemory(); err != nil {
		return 1
	}
	_, errno := n.fork()
	if errno != 0 {
		return 1
	}
	return 0
}

// fork begins the nursery, where the rules of forkAndCall hold.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (n *nurse) fork() (uintptr, syscall.Errno) {
	pid, e := system(unix.SYS_CLONE, unix.CLONE_PARENT|uintptr(syscall.SIGCHLD), 0, 0, 0)
	if e != 0 || pid != 0 {
		return pid, e
	}
	n.run()
	return 0, 0
}

//go:nosplit
//go:norace
//go:nocheckptr
func (n *nurse) run() {
	var stack byte
	for sig := uintptr(1); sig <= lastSignal; sig++ {
		action := &n.action
		if sig == uintptr(syscall.SIGCHLD) {
			action = &n.children
		}
		system(unix.SYS_RT_SIGACTION, sig, uintptr(unsafe.Pointer(action)), 0, signalSet)
	}
	// So that what children are given has the numbers that it is to have.
	system(unix.SYS_DUP3, 0, givenFirst-1, unix.O_CLOEXEC, 0)
	if _, e := system(unix.SYS_CLOSE_RANGE, givenFirst, math.MaxUint32, 0, 0); e != 0 {
		leave(1)
	}
	n.forget(uintptr(unsafe.Pointer(&stack)))
	n.hello[0], _ = system(unix.SYS_GETPID, 0, 0, 0, 0)
	system(unix.SYS_WRITE, orderDescriptor, uintptr(unsafe.Pointer(&n.hello)), unsafe.Sizeof(n.hello), 0)
	for {
		n.message.Controllen = uint64(len(n.control))
		size, e := system(unix.SYS_RECVMSG, orderDescriptor, uintptr(unsafe.Pointer(&n.message)), unix.MSG_CMSG_CLOEXEC, 0)
		if e != 0 || size == 0 {
			leave(0)
		}
		if n.message.Flags&(unix.MSG_TRUNC|unix.MSG_CTRUNC) == 0 {
			if pid, e := system(unix.SYS_CLONE, uintptr(syscall.SIGCHLD), 0, 0, 0); pid == 0 && e == 0 {
				n.minder.mind()
			}
		}
		system(unix.SYS_CLOSE_RANGE, givenFirst, math.MaxUint32, 0, 0)
	}
}

// forget gives back what only a program of Go needs, but for the stack. Whatever is looked at there all the same, such as a switch of the runtime's, is
// zero, or as it was at first.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (n *nurse) forget(stack uintptr) {
	low, high := (stack-nearStack)&^(nearStack-1), (stack+2*nearStack)&^(nearStack-1)
	for i := range n.memory {
		p := &n.memory[i]
		if p.from <= stack && stack < p.to {
			p.drop(p.from, low)
			p.drop(high, p.to)
		} else {
			p.drop(p.from, p.to)
		}
	}
}

//go:nosplit
//go:norace
//go:nocheckptr
func (p *region) drop(from, to uintptr) {
	if from >= to {
		return
	}
	if p.whole {
		system(unix.SYS_MUNMAP, from, to-from, 0, 0)
	} else {
		system(unix.SYS_MADVISE, from, to-from, unix.MADV_DONTNEED, 0)
	}
}
