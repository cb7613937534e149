// Package fielderr has the error of a validation, from which a caller can take the field's path.
package fielderr

import (
	"errors"
	"fmt"
)

// An Error says why a field is invalid.
type Error struct {
	Field     string // such as volumes[0].hostPath
	Why       error
	separator string
}

func (e *Error) Error() string { return e.Field + e.separator + e.Why.Error() }

// New returns the error "FIELD: WHY".
func New(field, format string, args ...any) error {
	return &Error{field, fmt.Errorf(format, args...), ": "}
}

// Value returns the error "FIELD VALUE: WHY". The format begins with the value.
func Value(field, format string, args ...any) error {
	return &Error{field, fmt.Errorf(format, args...), " "}
}

// In returns err as an error about an element of a list.
func In(list string, index int, err error) error {
	element := fmt.Sprintf("%s[%d]", list, index)
	if e, ok := errors.AsType[*Error](err); ok {
		return &Error{element + "." + e.Field, e.Why, e.separator}
	}
	return &Error{element, err, ": "}
}

// Quote quotes a user's text for a message, cut to 40 bytes.
func Quote(text string) string {
	if len(text) > 40 {
		text = text[:40] + "..."
	}
	return fmt.Sprintf("%q", text)
}

// Clip is Quote for Marathon's errors, which show 60 bytes.
func Clip(s string) string {
	if len(s) > 60 {
		return fmt.Sprintf("%q...", s[:60])
	}
	return fmt.Sprintf("%q", s)
}
