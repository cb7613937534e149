//go:build linux && (amd64 || arm64)

package privilege

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
)

// A rule is about one system call.
type rule struct {
	name   string
	number uint32
	// capability is the one without which the system refuses the call's dangerous uses to everybody, and which lets it through here too.
	capability string
	// test adds what decides by the arguments, and returns where it begins; nil means the answer is errno.
	test  func(*filter) int
	errno unix.Errno // zero means EPERM
}

// Offsets in what the system shows a filter about a call (struct seccomp_data). Both architectures have the lower half of an argument first.
const (
	atNumber       = 0
	atArchitecture = 4
	atArguments    = 16
)

// A filter is a program that is written from its end, since its jumps only lead forwards: so each one knows where it leads. A place in it is the number of
// instructions from there to the end.
type filter struct {
	back        []bpf.Instruction // the last one first
	let, denied int
}

func newFilter() *filter {
	f := &filter{}
	f.let = f.put(bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW})
	f.denied = f.answer(unix.EPERM)
	return f
}

// put adds an instruction in front of all others, which go on behind it.
func (f *filter) put(i bpf.Instruction) int {
	f.back = append(f.back, i)
	return len(f.back)
}

func (f *filter) answer(errno unix.Errno) int {
	return f.put(bpf.RetConstant{Val: unix.SECCOMP_RET_ERRNO | uint32(errno)&unix.SECCOMP_RET_DATA})
}

// ask goes on at yes or at no, depending on what was loaded last.
func (f *filter) ask(test bpf.JumpTest, value uint32, yes, no int) int {
	here := len(f.back) + 1
	return f.put(bpf.JumpIf{Cond: test, Val: value, SkipTrue: uint8(here - yes - 1), SkipFalse: uint8(here - no - 1)})
}

// argument loads the lower half of one of the call's arguments.
func (f *filter) argument(i uint32) int {
	return f.put(bpf.LoadAbsolute{Off: atArguments + 8*i, Size: 4})
}

// newNamespaces are the flags of clone that make namespaces. That of the time namespace is a signal number there, and one of unshare only.
const newNamespaces = unix.CLONE_NEWNS | unix.CLONE_NEWCGROUP | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC | unix.CLONE_NEWUSER | unix.CLONE_NEWPID | unix.CLONE_NEWNET

func withoutFlags(flags uint32) func(*filter) int {
	return func(f *filter) int {
		f.ask(bpf.JumpBitsSet, flags, f.denied, f.let)
		return f.argument(0)
	}
}

// oneOf lets the call through if its argument i is one of values, and noneOf if it is not.
func oneOf(i uint32, values ...uint32) func(*filter) int {
	return func(f *filter) int { return f.among(i, f.let, f.denied, values) }
}

func noneOf(i uint32, values ...uint32) func(*filter) int {
	return func(f *filter) int { return f.among(i, f.denied, f.let, values) }
}

func (f *filter) among(i uint32, yes, no int, values []uint32) int {
	for _, v := range values {
		no = f.ask(bpf.JumpEqual, v, yes, no)
	}
	return f.argument(i)
}

// sockets lets through those of the local machine and of TCP, UDP and their like, and not those that see or make raw packets: the types
// SOCK_RAW and SOCK_PACKET. The type's upper bits are flags.
func sockets(f *filter) int {
	next := f.ask(bpf.JumpEqual, unix.SOCK_PACKET, f.denied, f.let)
	f.ask(bpf.JumpEqual, unix.SOCK_RAW, f.denied, next)
	f.put(bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: 0xf})
	kind := f.argument(1)
	next = f.ask(bpf.JumpEqual, unix.AF_INET6, kind, f.denied)
	next = f.ask(bpf.JumpEqual, unix.AF_INET, kind, next)
	next = f.ask(bpf.JumpEqual, unix.AF_NETLINK, f.let, next)
	f.ask(bpf.JumpEqual, unix.AF_UNIX, f.let, next)
	return f.argument(0)
}

// rules is the default list, of what both architectures have.
var rules = []rule{
	// Mounts and the root folder.
	{name: "mount", number: unix.SYS_MOUNT, capability: "sys_admin"},
	{name: "umount2", number: unix.SYS_UMOUNT2, capability: "sys_admin"},
	{name: "pivot_root", number: unix.SYS_PIVOT_ROOT, capability: "sys_admin"},
	{name: "open_tree", number: unix.SYS_OPEN_TREE, capability: "sys_admin"},
	{name: "open_tree_attr", number: unix.SYS_OPEN_TREE_ATTR, capability: "sys_admin"},
	{name: "move_mount", number: unix.SYS_MOVE_MOUNT, capability: "sys_admin"},
	{name: "mount_setattr", number: unix.SYS_MOUNT_SETATTR, capability: "sys_admin"},
	{name: "fsopen", number: unix.SYS_FSOPEN, capability: "sys_admin"},
	{name: "fsconfig", number: unix.SYS_FSCONFIG, capability: "sys_admin"},
	{name: "fsmount", number: unix.SYS_FSMOUNT, capability: "sys_admin"},
	{name: "fspick", number: unix.SYS_FSPICK, capability: "sys_admin"},
	{name: "chroot", number: unix.SYS_CHROOT, capability: "sys_chroot"},
	{name: "open_by_handle_at", number: unix.SYS_OPEN_BY_HANDLE_AT, capability: "dac_read_search"},
	{name: "swapon", number: unix.SYS_SWAPON, capability: "sys_admin"},
	{name: "swapoff", number: unix.SYS_SWAPOFF, capability: "sys_admin"},
	{name: "quotactl", number: unix.SYS_QUOTACTL, capability: "sys_admin"},
	{name: "quotactl_fd", number: unix.SYS_QUOTACTL_FD, capability: "sys_admin"},
	{name: "fanotify_init", number: unix.SYS_FANOTIFY_INIT, capability: "sys_admin"},
	// Namespaces, in which the system's less trodden paths open to everybody. A libc that is told that clone3 does not exist uses clone,
	// whose flags can be seen from here.
	{name: "unshare", number: unix.SYS_UNSHARE, capability: "sys_admin", test: withoutFlags(newNamespaces | unix.CLONE_NEWTIME)},
	{name: "setns", number: unix.SYS_SETNS, capability: "sys_admin"},
	{name: "clone", number: unix.SYS_CLONE, capability: "sys_admin", test: withoutFlags(newNamespaces)},
	{name: "clone3", number: unix.SYS_CLONE3, capability: "sys_admin", errno: unix.ENOSYS},
	{name: "sethostname", number: unix.SYS_SETHOSTNAME, capability: "sys_admin"},
	{name: "setdomainname", number: unix.SYS_SETDOMAINNAME, capability: "sys_admin"},
	// Other processes.
	{name: "ptrace", number: unix.SYS_PTRACE, capability: "sys_ptrace"},
	{name: "process_vm_readv", number: unix.SYS_PROCESS_VM_READV, capability: "sys_ptrace"},
	{name: "process_vm_writev", number: unix.SYS_PROCESS_VM_WRITEV, capability: "sys_ptrace"},
	{name: "process_madvise", number: unix.SYS_PROCESS_MADVISE, capability: "sys_ptrace"},
	{name: "pidfd_getfd", number: unix.SYS_PIDFD_GETFD, capability: "sys_ptrace"},
	{name: "kcmp", number: unix.SYS_KCMP, capability: "sys_ptrace"},
	{name: "lsm_set_self_attr", number: unix.SYS_LSM_SET_SELF_ATTR},
	// The kernel, and the parts of it that are broken into most.
	{name: "bpf", number: unix.SYS_BPF, capability: "bpf"},
	{name: "perf_event_open", number: unix.SYS_PERF_EVENT_OPEN, capability: "perfmon"},
	{name: "userfaultfd", number: unix.SYS_USERFAULTFD},
	{name: "io_uring_setup", number: unix.SYS_IO_URING_SETUP},
	{name: "io_uring_enter", number: unix.SYS_IO_URING_ENTER},
	{name: "io_uring_register", number: unix.SYS_IO_URING_REGISTER},
	{name: "keyctl", number: unix.SYS_KEYCTL},
	{name: "add_key", number: unix.SYS_ADD_KEY},
	{name: "request_key", number: unix.SYS_REQUEST_KEY},
	{name: "init_module", number: unix.SYS_INIT_MODULE, capability: "sys_module"},
	{name: "finit_module", number: unix.SYS_FINIT_MODULE, capability: "sys_module"},
	{name: "delete_module", number: unix.SYS_DELETE_MODULE, capability: "sys_module"},
	{name: "kexec_load", number: unix.SYS_KEXEC_LOAD, capability: "sys_boot"},
	{name: "kexec_file_load", number: unix.SYS_KEXEC_FILE_LOAD, capability: "sys_boot"},
	{name: "reboot", number: unix.SYS_REBOOT, capability: "sys_boot"},
	{name: "syslog", number: unix.SYS_SYSLOG, capability: "syslog"},
	{name: "acct", number: unix.SYS_ACCT, capability: "sys_pacct"},
	{name: "vhangup", number: unix.SYS_VHANGUP, capability: "sys_tty_config"},
	{name: "lookup_dcookie", number: unix.SYS_LOOKUP_DCOOKIE, capability: "sys_admin"},
	{name: "nfsservctl", number: unix.SYS_NFSSERVCTL, capability: "sys_admin"},
	// The clock.
	{name: "settimeofday", number: unix.SYS_SETTIMEOFDAY, capability: "sys_time"},
	{name: "clock_settime", number: unix.SYS_CLOCK_SETTIME, capability: "sys_time"},
	{name: "clock_adjtime", number: unix.SYS_CLOCK_ADJTIME, capability: "sys_time"},
	{name: "adjtimex", number: unix.SYS_ADJTIMEX, capability: "sys_time"},
	// Linux, and what `uname -m` and old programs ask for; neither turns off what makes attacks harder.
	{name: "personality", number: unix.SYS_PERSONALITY, test: oneOf(0, 0, 8, 0x20000, 0x20008, 0xffffffff)},
	{name: "socket", number: unix.SYS_SOCKET, capability: "net_raw", test: sockets},
	// Typing into the terminal of whoever started the slave, and taking one's files out of the project that bounds them on the disk
	// (FS_IOC_FSSETXATTR and FS_IOC_SETFLAGS), or into another's.
	{name: "ioctl", number: unix.SYS_IOCTL, test: noneOf(1, unix.TIOCSTI, unix.TIOCLINUX, 0x401c5820, unix.FS_IOC_SETFLAGS)},
	{name: "file_setattr", number: unix.SYS_FILE_SETATTR},
}

func allRules() []rule { return append(slices.Clip(rules), ownRules...) }

// DeniedCalls names the system calls that the filter has a rule for.
func DeniedCalls() []string {
	var names []string
	for _, r := range allRules() {
		names = append(names, r.name)
	}
	return names
}

// CallsOf are the calls that the capabilities would be of no use without.
func CallsOf(capabilities []string) []string {
	var names []string
	for _, r := range allRules() {
		if r.capability != "" && slices.Contains(capabilities, r.capability) {
			names = append(names, r.name)
		}
	}
	return names
}

// FilterLacks says why there is no filter here; empty means that there is one.
func FilterLacks(privileges bool) string {
	action := uint32(unix.SECCOMP_RET_KILL_PROCESS)
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_GET_ACTION_AVAIL, 0, uintptr(unsafe.Pointer(&action)))
	switch {
	case errno != 0:
		return "no seccomp filter, because this system does not support it"
	case privileges && unix.Geteuid() != 0:
		return "no seccomp filter, which only root can impose on tasks that may gain privileges"
	case privileges && len(MissingCapabilities("sys_admin")) > 0:
		return "no seccomp filter, which needs CAP_SYS_ADMIN for tasks that may gain privileges"
	}
	return ""
}

// numbers are those of calls that follow each other and go on at the same place.
type numbers struct {
	first, last uint32
	to          int
}

// compile makes the program that the system runs for each call. It remembers the calls that are let through whatever their arguments, so that a list
// costs ordinary calls nothing. To know them, it goes through the program once for each call that there is whenever a filter is imposed, and so for each
// task, and translates it into its own: so it is short, and halves the numbers.
func compile(allowed isolation.Seccomp) []bpf.Instruction {
	f := newFilter()
	rules := slices.DeleteFunc(allRules(), func(r rule) bool { return slices.Contains(allowed.Allow, r.name) })
	slices.SortFunc(rules, func(a, b rule) int { return cmp.Compare(a.number, b.number) })
	var list []numbers
	for _, r := range rules {
		to := f.denied
		if r.test != nil {
			to = r.test(f)
		} else if r.errno != 0 {
			to = f.answer(r.errno)
		}
		if i := len(list) - 1; i >= 0 && list[i].last+1 == r.number && list[i].to == to {
			list[i].last = r.number
		} else {
			list = append(list, numbers{r.number, r.number, to})
		}
	}
	if foreignFrom > 0 {
		list = append(list, numbers{foreignFrom, math.MaxUint32, f.denied})
	}
	if first := f.find(list); first != len(f.back) { // everything is allowed
		f.ask(bpf.JumpEqual, 0, first, first)
	}
	known := f.put(bpf.LoadAbsolute{Off: atNumber, Size: 4})
	foreign := f.put(bpf.RetConstant{Val: unix.SECCOMP_RET_KILL_PROCESS})
	// Programs of another architecture have other numbers, which a list of these ones would mistake.
	f.ask(bpf.JumpEqual, architecture, known, foreign)
	f.put(bpf.LoadAbsolute{Off: atArchitecture, Size: 4})
	slices.Reverse(f.back)
	return f.back
}

// find looks for the call's number in a list that is in order, and lets it through if it is not there.
func (f *filter) find(list []numbers) int {
	if half := len(list) / 2; half > 1 {
		upper := f.find(list[half:])
		return f.ask(bpf.JumpGreaterOrEqual, list[half].first, upper, f.find(list[:half]))
	}
	next := f.let
	for _, n := range list {
		if n.first == n.last {
			next = f.ask(bpf.JumpEqual, n.first, n.to, next)
		} else {
			next = f.ask(bpf.JumpGreaterOrEqual, n.first, f.ask(bpf.JumpGreaterThan, n.last, next, n.to), next)
		}
	}
	return next
}

// ordinary is the filter of most tasks.
var ordinary = sync.OnceValues(func() (*unix.SockFprog, error) { return assemble(isolation.Seccomp{}) })

// CompileFilter returns the filter as the system takes it, which is not to be changed. Whoever imposes it on itself must have given up gaining
// privileges, or be privileged.
func CompileFilter(f isolation.Seccomp) (*unix.SockFprog, error) {
	if len(f.Allow) == 0 {
		return ordinary()
	}
	return assemble(f)
}

// longestFilter is how far a jump leads, and so how long a program can be.
const longestFilter = 1 << 8

func assemble(f isolation.Seccomp) (*unix.SockFprog, error) {
	code := compile(f)
	if len(code) > longestFilter {
		return nil, fmt.Errorf("seccomp filter: %d instructions (allowed: %d)", len(code), longestFilter)
	}
	raw, err := bpf.Assemble(code)
	if err != nil {
		return nil, fmt.Errorf("seccomp filter: %w", err)
	}
	filter := make([]unix.SockFilter, len(raw))
	for i, r := range raw {
		filter[i] = unix.SockFilter{Code: r.Op, Jt: r.Jt, Jf: r.Jf, K: r.K}
	}
	return &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}, nil
}
