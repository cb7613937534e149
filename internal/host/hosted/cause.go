package hosted

import (
	"errors"

	"github.com/meros-project/meros/internal/storage/integrity"
)

// A Cause says why a framework has ended.
type Cause int

// The causes. All but Program lie in the cluster, and their repair needs its masters.
const (
	Program    Cause = iota // any error without a mark
	Denied                  // by the policy, or by a limit of the masters
	StoreFails              // the store is full, or refuses a call
	Unreadable              // the store's content cannot be decoded
	Removed                 // by a teardown
)

type marked struct {
	error
	cause Cause
}

func (m *marked) Unwrap() error { return m.error }

// Mark returns an error that reads like err, and has the cause.
func Mark(cause Cause, err error) error { return &marked{err, cause} }

// CauseOf returns the mark of err. Joined errors are the program's if any one of them is. An
// error that wraps store.ErrDamaged needs no mark, and may wrap a decoder's error too.
func CauseOf(err error) Cause {
	if m, ok := err.(*marked); ok {
		return m.cause
	}
	if errors.Is(err, integrity.ErrDamaged) {
		return Unreadable
	}

	switch err := err.(type) {
	case interface{ Unwrap() error }:
		return CauseOf(err.Unwrap())
	case interface{ Unwrap() []error }:
		gravest := Program
		for _, part := range err.Unwrap() {
			cause := CauseOf(part)
			if cause == Program {
				return Program
			}
			gravest = max(gravest, cause)
		}
		return gravest
	}
	return Program
}

// Explain says to a framework's callers why the masters have ended it with err. It returns "" for any
// other error, which might name another tenant's work.
func Explain(err error) string {
	switch CauseOf(err) {
	case Denied:
		return "the masters refuse the framework: " + err.Error()
	case Removed:
		return "the framework was torn down"
	}
	return ""
}
