//go:build !linux

package namespace

import "errors"

func probeUserNamespace(int) error { return errors.ErrUnsupported }
