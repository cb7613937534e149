package settings

import "fmt"

// An InvalidError is a wrong flag, value or argument.
type InvalidError struct{ Err error }

func (e *InvalidError) Error() string { return e.Err.Error() }
func (e *InvalidError) Unwrap() error { return e.Err }

// Invalidf returns an InvalidError.
func Invalidf(format string, args ...any) error {
	return &InvalidError{Err: fmt.Errorf(format, args...)}
}

// BadFlag returns an InvalidError that names the flag, the value and what is allowed.
func BadFlag(name, value, allowed string) error {
	return Invalidf("--%s %q: %s", name, value, allowed)
}
