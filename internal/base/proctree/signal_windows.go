package proctree

import (
	"errors"
	"syscall"
)

// No slave runs on Windows. This file lets programs that import the package build there.

const sigStop = syscall.Signal(-1)

func kill(int, syscall.Signal) error { return errors.ErrUnsupported }
