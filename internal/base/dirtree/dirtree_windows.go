package dirtree

import (
	"context"
	"errors"
)

// No slave runs on Windows. This file lets programs that import the package build there.

// Empty is not supported on Windows.
func Empty(context.Context, string) error { return errors.ErrUnsupported }

// Measure is not supported on Windows.
func Measure(context.Context, *Pace, string, int) (uint64, int, error) {
	return 0, 0, errors.ErrUnsupported
}
