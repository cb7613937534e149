//go:build linux && (386 || arm)

package supervisor

import "golang.org/x/sys/unix"

// The system calls for 32-bit user and group IDs. On these architectures the plain ones take 16
// bits.
const (
	sysSetgroups = unix.SYS_SETGROUPS32
	sysSetresgid = unix.SYS_SETRESGID32
	sysSetresuid = unix.SYS_SETRESUID32
	sysGetegid   = unix.SYS_GETEGID32
	sysGeteuid   = unix.SYS_GETEUID32
)
