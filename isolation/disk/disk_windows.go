package disk

import (
	"context"
	"errors"
)

// No slave runs on Windows. This file lets programs that import the package build there.

type projects struct{}

func newProjects(string) (*projects, error) { return nil, errors.ErrUnsupported }

func (*projects) find(string) (uint32, error)                   { return 0, errors.ErrUnsupported }
func (*projects) adopt(context.Context, string) (uint32, error) { return 0, errors.ErrUnsupported }
func (*projects) hold(string, uint32, uint64, uint64) error     { return errors.ErrUnsupported }
func (*projects) usage(string, uint32) (uint64, uint64, error)  { return 0, 0, errors.ErrUnsupported }
