//go:build unix && !linux && !darwin

package proctree

import "syscall"

func kill(pid int, sig syscall.Signal) error { return syscall.Kill(pid, sig) }
