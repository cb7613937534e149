//go:build !linux

package slave

import "errors"

func preallocate(uintptr, int64, int64) error { return errors.ErrUnsupported }
