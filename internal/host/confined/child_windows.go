package confined

import (
	"errors"
	"syscall"
)

// No slave runs on Windows. This file lets programs that import the package build there.

func self() (string, error)            { return "", errors.ErrUnsupported }
func confine(Confinement) error        { return errors.ErrUnsupported }
func landlocked() bool                 { return false }
func ownSession() *syscall.SysProcAttr { return nil }
