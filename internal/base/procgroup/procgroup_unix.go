//go:build unix

package procgroup

import (
	"os"
	"os/exec"
	"syscall"
)

// Detach gives a command a session of its own, so that signals to its parent's terminal spare it.
func Detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// Kill kills a detached process, and those in its group.
func Kill(p *os.Process) error { return syscall.Kill(-p.Pid, syscall.SIGKILL) }
