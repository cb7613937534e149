package framework

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const (
	firstRestartDelay, maxRestartDelay = time.Second, time.Minute
	// panicRelayInterval is how often a standby tells the leading instance, which may be a new one.
	panicRelayInterval = time.Second
	// panicPrefix begins a message between instances that is for the session, not for its scheduler.
	panicPrefix = "\x00meros:panic\x00"
)

// A panicError is a panic of a handler.
type panicError struct {
	value string
	stack []byte
}

func (e *panicError) Error() string { return fmt.Sprintf("panic: %s\n\n%s", e.value, e.stack) }

// panicked must be called by the deferred function that has recovered p.
func (h *handlers) panicked(method string, p any) error {
	e := &panicError{fmt.Sprint(p), debug.Stack()}
	h.s.log.Error("a handler panicked", "method", method, "panic", p, "stack", string(e.stack))
	return &handlerError{method: method, err: e}
}

// site returns the stack from the function that panicked.
func (e *panicError) site() []byte {
	_, below, _ := bytes.Cut(e.stack, []byte("\npanic("))
	lines := bytes.SplitN(below, []byte("\n"), 3)
	return bytes.Join(bytes.Fields(lines[len(lines)-1]), []byte(" "))
}

// A lastPanic travels in the context of the next run, and from there to the leading instance.
type lastPanic struct {
	Message string
	At      time.Time
}

type lastPanicKey struct{}

// RestartOnPanic calls run, and calls it again whenever its error comes from a panic in a handler, or
// from a handler that has returned the error of a Session method for invalid arguments. It
// waits 1 s first, doubling up to a minute. It returns any other result, and nil if ctx ends meanwhile.
//
// Run should make a new scheduler, and must pass its context to the session, which then reports the
// problem "scheduler-panicked" for ten minutes. A standby does so in a message to the leading instance.
// Log may be nil.
func RestartOnPanic(ctx context.Context, log *slog.Logger, run func(context.Context) error) error {
	backoff := retry.Backoff{First: firstRestartDelay, Max: maxRestartDelay}
	next := ctx
	for {
		began := time.Now()
		err := run(next)
		reason := restartReason(err)
		if reason == "" {
			return err
		}
		if time.Since(began) > message.ProblemEventTime {
			backoff.Reset()
		}
		if log != nil {
			log.Error("restarting the scheduler after "+reason, "delay", backoff.Peek())
		}
		next = context.WithValue(ctx, lastPanicKey{}, lastPanic{"was restarted after " + reason, time.Now()})
		if !backoff.Wait(ctx) {
			return nil
		}
	}
}

// restartReason is empty for an error that RestartOnPanic returns.
func restartReason(err error) string {
	if cause, panicked := errors.AsType[*panicError](err); panicked {
		return fmt.Sprintf("a panic: %.150s; in %.300s", cause.value, cause.site())
	}
	if errors.As(err, new(*handlerError)) && errors.As(err, new(invalidCallError)) {
		return fmt.Sprintf("an invalid call: %.450s", err)
	}
	return ""
}

// report is a handler. The master lists only the leading instance's problems.
func (p lastPanic) report(_ context.Context, s *Session) error {
	if !s.showPanic(p) || !s.cfg.StandBy {
		return nil
	}
	select {
	case <-s.ready:
	default:
		text, _ := json.Marshal(p)                                                   // a string and the present time
		_ = s.MessageInstance(LeadingInstance, append([]byte(panicPrefix), text...)) // it is repeated
		s.After(panicRelayInterval, p.report)
	}
	return nil
}

// receivePanic reports whether a message of another instance was meant for the session.
func (s *Session) receivePanic(data []byte) bool {
	text, found := bytes.CutPrefix(data, []byte(panicPrefix))
	if p := (lastPanic{}); found && json.Unmarshal(text, &p) == nil {
		s.showPanic(p)
	}
	return found
}

// showPanic lists the latest panic until it is old, and reports whether p is recent. Handlers only.
func (s *Session) showPanic(p lastPanic) (recent bool) {
	left := message.ProblemEventTime - s.Now().Sub(p.At)
	if left <= 0 || !p.At.After(s.shownPanic) {
		return left > 0
	}
	const source = " panic" // sorts first, so that a full list keeps it
	s.shownPanic = p.At
	// SetProblems fails only when the session has ended.
	_ = s.SetProblems(source, []offer.Problem{{Kind: "framework", Subject: s.cfg.Name, Code: "scheduler-panicked", Message: p.Message, Since: p.At,
		Advice: "Fix the program. After a panic, its log has the whole stack."}})
	s.After(left, func(context.Context, *Session) error {
		if s.shownPanic.Equal(p.At) {
			_ = s.SetProblems(source, nil)
		}
		return nil
	})
	return true
}
