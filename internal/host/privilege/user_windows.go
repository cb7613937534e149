package privilege

import (
	"errors"
	"os"

	"github.com/meros-project/meros/isolation"
)

// No slave runs on Windows. This file lets programs that import the package build there.

// Become fails for any user but nil: a process cannot change its user on Windows.
func Become(u *isolation.User) error {
	if u == nil {
		return nil
	}
	return errors.ErrUnsupported
}

func openFolder(string) (*os.File, error) { return nil, errors.ErrUnsupported }
