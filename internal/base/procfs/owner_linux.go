package procfs

import (
	"runtime"
	"strconv"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// AsOwner calls read with access to environ, fd and ns in /proc/PID, as far as that can be had. read
// must use no other files, and only from the calling goroutine.
//
// Without CAP_SYS_PTRACE the kernel shows these files only to a thread whose file system IDs are the
// process's own, so root takes those IDs meanwhile. A process that is not dumpable stays hidden.
func AsOwner(pid int, read func()) {
	var owner unix.Stat_t
	limitedRoot := unix.Geteuid() == 0 && Lacks(unix.CAP_SYS_PTRACE)
	if !limitedRoot || unix.Stat("/proc/"+strconv.Itoa(pid), &owner) != nil || owner.Uid == 0 {
		read()
		return
	}

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	setFileIDs(int(owner.Uid), int(owner.Gid))
	defer setFileIDs(0, unix.Getegid())
	read()
}

// Lacks reports whether the calling thread is known to lack a capability, such as unix.CAP_SYS_ADMIN.
func Lacks(capability int) bool {
	var held [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &held[0])
	return err == nil && held[capability/32].Effective&(1<<(capability%32)) == 0
}

// switching guards the dumpable flag, which all threads share.
var switching sync.Mutex

// setFileIDs changes the calling thread's file system IDs. The kernel then resets the dumpable flag
// and the parent-death signal, which are the host program's to choose, so both are restored.
func setFileIDs(uid, gid int) {
	switching.Lock()
	defer switching.Unlock()

	var signal int32
	_, _, _ = unix.Syscall(unix.SYS_PRCTL, unix.PR_GET_PDEATHSIG, uintptr(unsafe.Pointer(&signal)), 0)
	dumpable, _ := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0)

	_ = unix.Setfsgid(gid) // neither call reports a refusal; the read then fails
	_ = unix.Setfsuid(uid)

	_ = unix.Prctl(unix.PR_SET_DUMPABLE, uintptr(dumpable), 0, 0, 0)
	_ = unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(signal), 0, 0, 0)
}
