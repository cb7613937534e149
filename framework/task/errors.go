package task

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
)

// The causes that errors.Is finds in the error of a call. An error that the function itself
// returned has none of them: only its text crosses the network.
var (
	// ErrPanic means that the function panicked. Error.Stack says where.
	ErrPanic = errors.New("the function panicked")
	// ErrUnknownFunction means that the slave's program does not register the function.
	ErrUnknownFunction = errors.New("unknown function")
	// ErrBadInput means that the input cannot be encoded or decoded, or exceeds MaxInput.
	ErrBadInput = errors.New("bad input")
	// ErrBadResult means that the result cannot be encoded or decoded.
	ErrBadResult = errors.New("bad result")
	// ErrResultTooLarge means that the result exceeds MaxResult.
	ErrResultTooLarge = errors.New("the result is too large")
	// ErrKilled means that the call was cancelled or killed.
	ErrKilled = errors.New("the call was killed")
	// ErrTimeout means that the call ran for longer than Options.Timeout.
	ErrTimeout = errors.New("the call timed out")
	// ErrCrashed means that the process ended before the function returned, for instance because it
	// ran out of memory.
	ErrCrashed = errors.New("the process crashed")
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

	cause error
}

// Error implements error.
func (e *Error) Error() string {
	return fmt.Sprintf("task: call %q of %s: %s", e.ID, e.Function, e.Text)
}

// Unwrap returns one of this package's causes, or nil.
func (e *Error) Unwrap() error { return e.cause }

// The kinds of failure. They are stored with the results of calls, so they never change.
const (
	kindError     = "error"
	kindPanic     = "panic"
	kindUnknown   = "unknown_function"
	kindBadInput  = "bad_input"
	kindBadResult = "bad_result"
	kindTooLarge  = "result_too_large"
	kindKilled    = "killed"
	kindTimeout   = "timeout"
	kindCrashed   = "crashed"
)

func causeOf(kind string) error {
	switch kind {
	case kindPanic:
		return ErrPanic
	case kindUnknown:
		return ErrUnknownFunction
	case kindBadInput:
		return ErrBadInput
	case kindBadResult:
		return ErrBadResult
	case kindTooLarge:
		return ErrResultTooLarge
	case kindKilled:
		return ErrKilled
	case kindTimeout:
		return ErrTimeout
	case kindCrashed:
		return ErrCrashed
	}
	return nil
}

const (
	maxText  = 4 << 10
	maxStack = 16 << 10
)

// A failure is the Data of a failed call's last status. The key of Kind tells it from the result of
// a function whose process failed after it had returned.
type failure struct {
	Kind  string `json:"meros_failure"`
	Text  string `json:"text"`
	Stack string `json:"stack,omitempty"`
}

func failf(kind, format string, args ...any) *failure {
	return &failure{Kind: kind, Text: truncate(fmt.Sprintf(format, args...), maxText)}
}

func unknownFunction() *failure {
	return failf(kindUnknown, "the slave's program does not register this function; add it to task.Funcs in that program's call of slave.Supervise")
}

func timedOut() *failure { return failf(kindTimeout, "it ran longer than its time limit") }

// truncate returns valid UTF-8 of at most n bytes.
func truncate(text string, n int) string {
	const more = " [truncated]"
	if text = strings.ToValidUTF8(text, "?"); len(text) <= n {
		return text
	}
	return strings.ToValidUTF8(text[:n-len(more)], "") + more
}

// encode returns at most MaxResult bytes. Escaping makes a text up to six times as long, which
// always leaves room for Text but not for every Stack.
func (f failure) encode() []byte {
	data, _ := json.Marshal(f) // strings always encode
	if len(data) > MaxResult {
		f.Stack = truncate(f.Stack, maxText)
		data, _ = json.Marshal(f)
	}
	return data
}

// decodeFailure explains a call that did not finish. The cluster's reason comes first: a function
// that is killed only knows that its context has ended.
func decodeFailure(r *launcher.Result) *failure {
	message := cmp.Or(r.Message, r.State.String())
	switch {
	case r.Reason == offer.ReasonFunctionUnknown:
		return unknownFunction()
	case r.Reason == offer.ReasonMaxCompletionTimeReached:
		return failf(kindTimeout, "timed out: %s", message)
	case r.State == offer.Killed && r.Message == "":
		return failf(kindKilled, "killed")
	case r.State == offer.Killed:
		return failf(kindKilled, "killed: %s", message)
	}
	if f := new(failure); json.Unmarshal(r.Data, f) == nil && f.Kind != "" {
		return f
	}
	if r.State == offer.Failed && r.Exit != nil {
		return failf(kindCrashed, "the process crashed on %s: %s; see stderr in its sandbox", cmp.Or(r.Hostname, "its slave"), message)
	}
	return failf("", "%s", message)
}

func newError(function string, r *launcher.Result, f *failure) *Error {
	return &Error{Function: function, ID: r.ID, Text: f.Text, Stack: f.Stack, State: r.State, Reason: r.Reason, cause: causeOf(f.Kind)}
}
