package transport

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// setUserTimeout ignores failures, which leave the kernel's own limit in place.
func setUserTimeout(c *net.TCPConn, limit time.Duration) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
		})
	}
}
