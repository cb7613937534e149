package framework

import (
	"errors"
	"runtime"
	"weak"

	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/frameworkcore"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/offer"
)

// causeOf classifies the refusal with which a master has ended a session.
func causeOf(end frameworkcore.End) hosted.Cause {
	r := end.Refusal
	wrongPrincipal := end.WrongPrincipal || phrase.WrongPrincipal.In(r.Message) // of the Config
	switch {
	case r.Reason == offer.ReasonFrameworkCompleted:
		return hosted.Removed
	case r.Reason == offer.ReasonForbidden && !wrongPrincipal, r.Reason == offer.ReasonLimitReached:
		return hosted.Denied
	}
	return hosted.Program
}

// An invalidCallError is a handler's error that comes from a Session method's check of its arguments.
type invalidCallError struct{ error }

func (e invalidCallError) Unwrap() error { return e.error }

// invalid returns a method's validation error, and remembers it while the program holds it. A wrapper
// would break callers that assert the type *offer.Refusal.
func (s *Session) invalid(err error) error {
	refusal, ok := errors.AsType[*offer.Refusal](err)
	if !ok {
		return invalidCallError{err}
	}
	var key any = weak.Make(refusal)
	s.refusals.Store(key, nil)
	runtime.AddCleanup(refusal, s.refusals.Delete, key)
	return err
}

// markInvalidCall tells the refusals of this session's methods from those that the program has made.
func (s *Session) markInvalidCall(err error) error {
	refusal, _ := errors.AsType[*offer.Refusal](err)
	if _, ours := s.refusals.Load(weak.Make(refusal)); ours {
		return invalidCallError{err}
	}
	return err
}
