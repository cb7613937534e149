//go:build linux && !amd64 && !arm64

package supervisor

import "syscall"

// canShareMemory is false because the child of cloneAndRun uses its copy of the stack.
const canShareMemory = false

// cloneAndRun is described in fork_linux_asm.go. Architectures without an assembly version follow
// the rules of the child in package syscall: no allocation, no lock and no growth of the stack.
//
//go:nosplit
//go:norace
//go:nocheckptr
func cloneAndRun(trap, a1, a2, a3 uintptr, c *call) int {
	pid, _, errno := syscall.RawSyscall6(trap, a1, a2, a3, 0, 0, 0)
	if errno != 0 {
		return -int(errno)
	}
	for pid == 0 {
		n, _, errno := syscall.RawSyscall6(c.number, c.args[0], c.args[1], c.args[2], c.args[3], c.args[4], c.args[5])
		if errno != 0 {
			n = -uintptr(errno)
		}
		*c.result = int32(n)
		if n == c.want || c.accept>>min(errno, 63)&1 != 0 {
			c = c.next
		} else {
			c = c.onFailure
		}
	}
	return int(pid)
}
