package task

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/offer"
)

// The causes that errors.Is finds in the error of a call. An error that the function itself
// returned has none of them: only its text crosses the network.
var (
	// ErrPanic means that the function panicked. Error.Stack says where.
	ErrPanic = errors.New("the function panicked")
	// ErrUnknownFunction means that the slave's program does not register the function.
	ErrUnknownFunction = errors.New("unknown function")
	// ErrBadInput means that the input cannot be encoded or decoded, or exceeds MaxInput and
	// the file store does not take it.
	ErrBadInput = errors.New("bad input")
	// ErrBadResult means that the result cannot be encoded or decoded.
	ErrBadResult = errors.New("bad result")
	// ErrResultTooLarge means that the result exceeds MaxResult, and the file store does not take it.
	ErrResultTooLarge = errors.New("the result is too large")
	// ErrKilled means that the call was cancelled or killed.
	ErrKilled = errors.New("the call was killed")
	// ErrTimeout means that the call ran for longer than Options.Timeout.
	ErrTimeout = errors.New("the call timed out")
	// ErrCrashed means that the process ended before the function returned, for instance because it
	// ran out of memory.
	ErrCrashed = errors.New("the process crashed")
	// ErrHung means that the function gave no sign of life for Options.Heartbeat.
	ErrHung = errors.New("the call missed its heartbeat")
)

// An Error says why a call ended without a result, after its last attempt.
type Error struct {
	Function string
	ID       string
	// Text is the function's error text or panic value, cut to 4 KiB, or else the cluster's message.
	Text string
	// Stack is that of a panic, cut to 16 KiB. It is not part of the error's text.
	Stack string
	// State and Reason are those of the task's last status.
	State  offer.State
	Reason offer.Reason

	kind   string // of its envelope.Report
	cause  error
	member *envelope.Member // nil unless the call is a group of Map
}

// Error implements error.
func (e *Error) Error() string {
	return callError(e.ID, e.Function, errors.New(e.Text)).Error()
}

func callError(id, function string, err error) error {
	return fmt.Errorf("%s%q of %s: %w", phrase.FailedCall, id, function, err)
}

// Unwrap returns one of this package's causes, or nil.
func (e *Error) Unwrap() error { return e.cause }

// causes has the cause of each kind of report.
var causes = map[string]error{
	envelope.Panic:     ErrPanic,
	envelope.Unknown:   ErrUnknownFunction,
	envelope.BadInput:  ErrBadInput,
	envelope.BadResult: ErrBadResult,
	envelope.TooLarge:  ErrResultTooLarge,
	envelope.Killed:    ErrKilled,
	envelope.Timeout:   ErrTimeout,
	envelope.Crashed:   ErrCrashed,
	envelope.Hung:      ErrHung,
}

// MaxRetryAfter is the longest delay of RetryAfter.
const MaxRetryAfter = 365 * 24 * time.Hour

// A steered error tells the launcher what to do after an attempt.
type steered struct {
	error
	kind      string
	permanent bool
	after     time.Duration
}

func (s *steered) Unwrap() error { return s.error }

// Permanent marks a function's error as one that no retry would cure. The call fails at once,
// whatever its Options.Retry. The mark may be wrapped. Permanent(nil) is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &steered{error: err, kind: envelope.Error, permanent: true}
}

// RetryAfter returns an error with which a function asks to run again after a delay, which is kept
// between 0 and MaxRetryAfter. That uses up no retry. Operators see the reason, which may be nil.
func RetryAfter(delay time.Duration, reason error) error {
	delay = min(max(delay, 0), MaxRetryAfter)
	err := fmt.Errorf("retry after %v", delay)
	if reason != nil {
		err = fmt.Errorf("retry after %v: %w", delay, reason)
	}
	return &steered{error: err, kind: envelope.Postponed, after: delay}
}

// errorf returns an error that is reported with a kind of its own.
func errorf(kind, format string, args ...any) error {
	return &steered{error: fmt.Errorf(format, args...), kind: kind}
}

// reportOf describes a function's error. Its outermost mark counts.
func reportOf(err error) *envelope.Report {
	r := failf(envelope.Error, "%v", err)
	if e, ok := err.(*Error); ok && phrase.FailedDescendant(e.ID).Begins(e.Text) {
		r.Text = e.Text // the ID in it has those of all ancestors
	}
	if s, ok := errors.AsType[*steered](err); ok {
		r.Kind, r.Permanent, r.After = s.kind, s.permanent, s.after
	}
	if m, ok := errors.AsType[memberFailure](err); ok {
		m.describe(r)
	}
	return r
}

func failf(kind, format string, args ...any) *envelope.Report {
	return &envelope.Report{Kind: kind, Text: envelope.Truncate(fmt.Sprintf(format, args...), envelope.MaxText)}
}

func panicked(value any, stack []byte) *envelope.Report {
	r := failf(envelope.Panic, "panic: %v", value)
	r.Stack = envelope.Truncate(string(stack), envelope.MaxStack)
	return r
}

func unknownFunction() *envelope.Report {
	return failf(envelope.Unknown, "the slave's program does not register this function; add it to task.Funcs in that program's call of slave.Supervise")
}

// decodeFailure explains a call that did not finish. The cluster's reason comes first: a function
// that is killed only knows that its context has ended.
func decodeFailure(r *launcher.Result) *envelope.Report {
	message := cmp.Or(r.Message, r.State.String())
	switch {
	case r.Reason == offer.ReasonFunctionUnknown:
		return unknownFunction()
	case r.Reason == offer.ReasonMaxCompletionTimeReached:
		return failf(envelope.Timeout, "timed out: %s", message)
	case r.State == offer.Killed && r.Message == "":
		return failf(envelope.Killed, "killed")
	case r.State == offer.Killed:
		return failf(envelope.Killed, "killed: %s", message)
	}
	switch f := envelope.ParseReport(r.Data); {
	case f == nil || f.Kind == envelope.Running || f.Yields():
	case f.Kind == envelope.Killed && r.State != offer.Failed && r.Message != "": // such as by the stop of its node
		return failf(envelope.Killed, "killed: %s", message)
	default:
		return f
	}
	if r.State == offer.Failed && r.Exit != nil {
		return failf(envelope.Crashed, "the process crashed on %s: %s; see stderr in its sandbox", cmp.Or(r.Hostname, "its slave"), message)
	}
	return failf("", "%s", message)
}

func newError(function string, r *launcher.Result, f *envelope.Report) *Error {
	return &Error{Function: function, ID: r.ID, Text: f.Text, Stack: f.Stack, State: r.State, Reason: r.Reason,
		kind: f.Kind, cause: causes[f.Kind], member: f.Member}
}
