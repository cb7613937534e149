package task

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/envelope"
)

// MaxHeaders is the size limit of a call's headers: the bytes of all names and values.
const MaxHeaders = 4 << 10

// The limit is a literal for go doc. This compiles only while it equals its source.
const _ = uint(MaxHeaders-envelope.MaxHeaders) + uint(envelope.MaxHeaders-MaxHeaders)

// A Call describes a call to middleware.
type Call struct {
	Function string
	ID       string
	// Headers travel with the call, and are never nil. Middleware.Submit may change them. They are not
	// part of what makes an ID idempotent: a repeated call keeps the first one's.
	Headers map[string]string
}

// A Middleware wraps every call that this process submits or runs. Either field may be nil. Each
// calls next once, or returns an error instead.
type Middleware struct {
	// Submit runs in the caller around Call, Submit and the first Start of a child.
	Submit func(ctx context.Context, call *Call, next func(context.Context) error) error
	// Run runs in the function's process around each attempt. Its error is the attempt's, and may be one
	// of Permanent or RetryAfter. An attempt that waits for its children returns ErrSuspended.
	Run func(ctx context.Context, call *Call, next func(context.Context) error) error
}

type wrapper = func(ctx context.Context, call *Call, next func(context.Context) error) error

var middleware struct {
	mu          sync.Mutex // of writers
	submit, run atomic.Pointer[[]wrapper]
}

// Use adds middleware to this process, the outermost first. Call it before slave.Supervise, so that
// the processes that run functions have it too.
func Use(list ...Middleware) {
	middleware.mu.Lock()
	defer middleware.mu.Unlock()
	add := func(chain *atomic.Pointer[[]wrapper], w wrapper) {
		if w != nil {
			chain.Store(new(append(slices.Clone(wrappers(chain)), w)))
		}
	}
	for _, m := range list {
		add(&middleware.submit, m.Submit)
		add(&middleware.run, m.Run)
	}
}

func wrappers(chain *atomic.Pointer[[]wrapper]) []wrapper {
	if list := chain.Load(); list != nil {
		return *list
	}
	return nil
}

// through calls last inside a chain of middleware.
func through(ctx context.Context, chain []wrapper, function, id string, last func(context.Context, *Call) error) error {
	call := &Call{Function: function, ID: id, Headers: map[string]string{}}
	maps.Copy(call.Headers, headersOf(ctx))
	reached := false
	next := func(ctx context.Context) error {
		err := last(ctx, call)
		reached = err == nil
		return err
	}
	for _, w := range slices.Backward(chain) {
		inner := next
		next = func(ctx context.Context) error { return w(ctx, call, inner) }
	}
	if err := next(ctx); err != nil || reached {
		return err
	}
	return errors.New("middleware returned nil without a successful call of next, so there is no result")
}

// submit gives t its headers and calls send, inside the middleware.
func submit(ctx context.Context, t *launcher.Task, send func(context.Context) error) error {
	chain := wrappers(&middleware.submit)
	if len(chain) == 0 {
		if err := setHeaders(t, headersOf(ctx)); err != nil {
			return err
		}
		return send(ctx)
	}
	return through(ctx, chain, t.Task.Name, string(t.Task.ID), func(ctx context.Context, call *Call) error {
		if err := setHeaders(t, maps.Clone(call.Headers)); err != nil {
			return err
		}
		return send(ctx)
	})
}

func setHeaders(t *launcher.Task, headers map[string]string) error {
	if len(headers) == 0 {
		return nil
	}
	if err := envelope.ValidateHeaders(headers); err != nil {
		return Permanent(fmt.Errorf("%w: %w", ErrBadInput, err))
	}
	t.Headers = headers
	return nil
}

// invoke calls the attempt's function inside the middleware.
func (a *attempt) invoke(input []byte) ([]byte, error) {
	chain := wrappers(&middleware.run)
	if len(chain) == 0 {
		return a.def.run(a, input)
	}
	var result []byte
	err := through(a, chain, a.def.name, a.jobID(), func(ctx context.Context, _ *Call) (err error) {
		result, err = a.def.run(ctx, input)
		a.mu.Lock()
		defer a.mu.Unlock()
		if f := a.family; f != nil && err == nil && f.refused == nil && f.unfinished > 0 && a.Err() == nil {
			f.suspended = true
		}
		if f := a.family; f != nil && f.refused != nil && (err == nil || f.suspended) {
			return f.refused
		}
		if a.family != nil && a.family.suspended {
			return ErrSuspended
		}
		return err
	})
	return result, err
}

type headersKey struct{}

// headersOf returns a map that must not be changed.
func headersOf(ctx context.Context) map[string]string {
	headers, _ := ctx.Value(headersKey{}).(map[string]string)
	return headers
}

// WithHeader returns a context whose calls carry a header. A function's context has the headers of
// its call, so its children inherit them.
func WithHeader(ctx context.Context, name, value string) context.Context {
	headers := map[string]string{}
	maps.Copy(headers, headersOf(ctx))
	headers[name] = value
	return context.WithValue(ctx, headersKey{}, headers)
}

// Header returns the value of a header in ctx, or "" if there is none. Names are compared exactly.
func Header(ctx context.Context, name string) string { return headersOf(ctx)[name] }
