//go:build !386 && !arm

package supervisor

import "golang.org/x/sys/unix"

// The system calls for 32-bit user and group IDs.
const (
	sysSetgroups = unix.SYS_SETGROUPS
	sysSetresgid = unix.SYS_SETRESGID
	sysSetresuid = unix.SYS_SETRESUID
	sysGetegid   = unix.SYS_GETEGID
	sysGeteuid   = unix.SYS_GETEUID
)
