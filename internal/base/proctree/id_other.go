//go:build !linux && !darwin

package proctree

import (
	"errors"
	"syscall"
)

// BootID names the machine's current boot; empty where the operating system does not tell.
func BootID() string { return "" }

// Identify returns the ID of a running process, or ErrGone. The start time is not known here.
func Identify(pid int) (ID, error) {
	if err := kill(pid, 0); err != nil && !errors.Is(err, syscall.EPERM) {
		return ID{}, ErrGone
	}
	return ID{PID: pid}, nil
}

// Signal sends a signal to this process, or returns ErrGone.
func (id ID) Signal(sig syscall.Signal) error {
	err := kill(id.PID, sig)
	if errors.Is(err, syscall.ESRCH) {
		return ErrGone
	}
	return err
}

func snapshot() table { return table{} }

func environment(int, string) (has, shows bool) { return false, true }

// Reaps says that BecomeReaper works: whoever has called it and has no child left has no descendant left either.
const Reaps = false

// BecomeReaper does nothing here.
func BecomeReaper() error { return nil }
