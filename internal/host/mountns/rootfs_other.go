//go:build !linux

package mountns

import (
	"errors"

	"github.com/meros-project/meros/isolation"
)

var errLinux = errors.New("namespace: needs Linux")

// Detect says in a line why containers can have no namespaces of their own on this machine; nil if they can.
func Detect() error { return errLinux }

// CheckSource fails outside Linux.
func CheckSource(isolation.Mount) error { return errLinux }

// IsOwn is false outside Linux.
func IsOwn(string) bool { return false }

// MayUnshareCgroups is false outside Linux.
func MayUnshareCgroups() bool { return false }
