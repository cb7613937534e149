package cgrouptree

import "errors"

func (realKernel) writeAll(string, ...string) error { return errors.ErrUnsupported }
