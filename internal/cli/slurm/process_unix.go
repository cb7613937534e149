//go:build unix

package slurm

import "syscall"

func umask(mask int) (old int) { return syscall.Umask(mask) }

// ownGroup makes a process the leader of a new group, which signalGroup reaches.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func signalGroup(leader, signal int) {
	_ = syscall.Kill(-leader, syscall.Signal(signal)) // the group may have ended
}
