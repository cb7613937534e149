//go:build unix

package confined

import "syscall"

// ownSession keeps a child from getting the signals of the slave's terminal.
func ownSession() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }

// atMost lowers a limit.
func atMost(which int, most uint64) error {
	var now syscall.Rlimit
	if err := syscall.Getrlimit(which, &now); err != nil {
		return err
	}
	now.Max = min(now.Max, most)
	now.Cur = min(now.Cur, now.Max)
	return syscall.Setrlimit(which, &now)
}
