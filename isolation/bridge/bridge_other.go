//go:build !linux

package bridge

import (
	"context"
	"errors"

	"github.com/meros-project/meros/isolation"
)

// New fails: only Linux has such networks.
func New(Config) (isolation.Isolator, error) {
	return nil, errors.New("bridge: bridge networks need Linux")
}

// Remove has nothing to remove.
func Remove(context.Context, string) error { return nil }
