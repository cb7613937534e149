//go:build unix

package supervisor

import (
	"errors"
	"os/exec"
	"syscall"
)

// A startCause is the part of a failed start's error that a program can act on. It travels from the
// supervisor to the slave in the exit record.
type startCause struct {
	Errno     syscall.Errno `json:",omitzero"`
	NoProgram bool          `json:",omitzero"` // all went well, up to an exec that found no file
}

func causeOf(err error) (c startCause) {
	errors.As(err, &c.Errno)
	return c
}

// A startError matches its errno, and exec.ErrNotFound if the program is missing.
type startError struct {
	text string
	startCause
}

func (e startError) Error() string { return e.text }

func (e startError) Is(target error) bool { return e.NoProgram && target == exec.ErrNotFound }

func (e startError) Unwrap() error {
	if e.Errno == 0 {
		return nil
	}
	return e.Errno
}
