package proctree

import (
	"math"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/procfs"
)

// A tag is a value of the soft RLIMIT_LOCKS, which Linux has not enforced since 2.4. Unlike a
// session or an environment variable, it survives everything that a daemon does to detach itself.
// Tags lie between tagBase and twice that.
const tagBase = math.MaxUint>>2 + 1

func (id ID) tag() uint64 {
	const pidBits = 22
	return tagBase | (id.Start<<pidBits|uint64(id.PID))%tagBase
}

// Tag marks process pid, and all that it starts from now on, as part of the container whose first
// process is id. It does nothing where the caller may not, or outside Linux. A process can change
// its own tag, so a tag is no proof of identity.
func (id ID) Tag(pid int) {
	var limit unix.Rlimit
	if unix.Prlimit(pid, unix.RLIMIT_LOCKS, nil, &limit) == nil {
		limit.Cur = id.tag()
		_ = unix.Prlimit(pid, unix.RLIMIT_LOCKS, &limit, nil)
	}
}

// Tagged reports whether process pid has the mark of Tag.
func (id ID) Tagged(pid int) bool { return tagOf(pid) == id.tag() }

// HasOtherTag reports whether process pid, which may be a zombie, has a mark of Tag that the caller
// does not have. It is false for a child that has only inherited the caller's.
func HasOtherTag(pid int) bool {
	tag := tagOf(pid)
	return tag != 0 && tag != tagOf(unix.Getpid())
}

// tagOf returns the tag of a process, or zero.
func tagOf(pid int) uint64 {
	var limit unix.Rlimit
	if err := unix.Prlimit(pid, unix.RLIMIT_LOCKS, nil, &limit); err == unix.EPERM { // the file is public
		text, _ := procfs.ReadFile("/proc/" + strconv.Itoa(pid) + "/limits")
		_, rest, _ := strings.Cut(string(text), "Max file locks")
		soft, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
		limit.Cur, _ = strconv.ParseUint(soft, 10, 64)
	}
	if limit.Cur/tagBase != 1 {
		return 0
	}
	return limit.Cur
}

// pidNamespaceOf names the PID namespace of a process. It is empty if that cannot be read.
func pidNamespaceOf(pid int) (name string) {
	procfs.AsOwner(pid, func() { name, _ = os.Readlink("/proc/" + strconv.Itoa(pid) + "/ns/pid") })
	return name
}
