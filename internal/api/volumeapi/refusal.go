package volumeapi

import (
	"errors"
	"strings"
)

// The causes of errors that only the command tells apart, to add its advice. Package volumes exports
// those that a program would act on.
var (
	ErrNotMovable     = errors.New("only its framework can move the volume")
	ErrNoNewWork      = errors.New("the slave takes no new work")
	ErrNeedlessTarget = errors.New("the volume still has a slave")
	ErrChosenTarget   = errors.New("the chosen slave did not create the volume")
	ErrOtherRole      = errors.New("the entry has another role")
	ErrNeedsOperator  = errors.New("only an operator may delete the volume")
	ErrStillAwaited   = errors.New("the controller may not know that the volume is filled")
	ErrUploadInDoubt  = errors.New("the slave's answer to an archive is missing")
)

// Mark returns an error that reads like err, and also matches cause.
func Mark(err, cause error) error { return marked{err, cause} }

type marked struct {
	error
	cause error
}

func (e marked) Unwrap() []error { return []error{e.cause, e.error} }

// Remedy returns the advice that ends an error, to be wrapped by it. It reads as inLibrary, which may
// name fields, until InFlagTerms puts inCommand in its place.
func Remedy(inLibrary, inCommand string) error { return remedy{inLibrary, inCommand} }

type remedy struct{ inLibrary, inCommand string }

func (r remedy) Error() string { return r.inLibrary }

// InFlagTerms words an error's Remedy for the command.
func InFlagTerms(err error) error {
	r, ok := errors.AsType[remedy](err)
	if !ok {
		return err
	}
	return Mark(errors.New(strings.Replace(err.Error(), r.inLibrary, r.inCommand, 1)), err)
}
