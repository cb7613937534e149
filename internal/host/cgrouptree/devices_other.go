//go:build !linux

package cgrouptree

import "errors"

// filter is for Linux.
func (realKernel) filter([]permit) (hold func(dir string) error, err error) {
	return nil, errors.ErrUnsupported
}
