//go:build !linux

package journal

import "errors"

func preallocate(uintptr, int64, int64) error { return errors.ErrUnsupported }
