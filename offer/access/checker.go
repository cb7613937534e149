package access

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/offer"
)

// A Checker authenticates callers, authorizes what they do and writes the audit log. It must not be
// copied or changed after its first use.
type Checker struct {
	// Component names the server in audit records. Required with Auditor.
	Component string
	// Authenticator is required.
	Authenticator Authenticator
	// Authorizer is required. If it has the method LimitOf, as a Table does, requests over a limit get 429.
	Authorizer Authorizer
	// Auditor defaults to none.
	Auditor Auditor

	limiter limiter
	filter  auditFilter
}

// A caller is what a context knows about the request or connection that it belongs to.
type caller struct {
	checker       *Checker
	principal     Principal
	from, request string

	mu      sync.Mutex
	holding bool     // records of changes wait for the status of the answer
	held    []Record // at most maxHeld
}

const maxHeld = 64

type callerKey struct{}

func callerOf(ctx context.Context) *caller {
	c, _ := ctx.Value(callerKey{}).(*caller)
	return c
}

// Context returns a context in which Check and Can decide for p. From and request go into audit
// records. Handler does this for HTTP requests.
func (c *Checker) Context(ctx context.Context, p Principal, from, request string) context.Context {
	p.Groups = slices.Clone(p.Groups)
	return context.WithValue(ctx, callerKey{}, &caller{checker: c, principal: p, from: from, request: request})
}

// PrincipalFrom returns the caller that ctx belongs to. It returns false outside a Checker.
func PrincipalFrom(ctx context.Context) (Principal, bool) {
	if c := callerOf(ctx); c != nil {
		return c.principal, true
	}
	return Principal{}, false
}

// Handler authenticates each request and passes it to next, which must call Allow or Check. It answers
// invalid credentials with 401.
func (c *Checker) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		who := &caller{checker: c, from: r.RemoteAddr, request: fmt.Sprintf("%.16s %.255s", r.Method, r.URL.Path)}
		p, err := c.Authenticator.Authenticate(r)
		if err != nil {
			p = Principal{}
		}
		switch {
		case errors.Is(err, ErrUnavailable):
			WriteError(w, err)
			return
		case c.limited(w, r, p):
			return
		case err != nil:
			who.audit("", Object{}, Unauthenticated)
			writeError(w, http.StatusUnauthorized, offer.ReasonForbidden, err)
			return
		}
		who.principal = p
		if c.Auditor != nil && r.Method != http.MethodGet && r.Method != http.MethodHead {
			who.holding = true
			answer := &statusWriter{ResponseWriter: w, caller: who}
			defer who.release(http.StatusOK)
			w = answer
		}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, who)))
	})
}

// Check returns nil if the caller that ctx belongs to may perform an action, and otherwise an error
// that wraps a *Denial or ErrUnavailable. It audits denials, changes and access to tasks. Outside a
// Checker it allows everything: the call then comes from the program itself.
func Check(ctx context.Context, a Action, o Object) error { return CheckTasks(ctx, a, o, nil) }

// CheckTasks is Check for an action on several tasks, which get one decision and one audit record.
func CheckTasks(ctx context.Context, a Action, o Object, tasks []offer.TaskID) error {
	c := callerOf(ctx)
	if c == nil || a == Public {
		return nil
	}
	err := c.checker.Authorizer.Authorize(ctx, c.principal, a, o)
	if err == nil {
		if a.audited() {
			c.audit(a, o, Allowed, tasks...)
		}
		return nil
	}
	d, ok := errors.AsType[*Denial](err)
	switch {
	case errors.Is(err, ErrUnavailable):
		return err
	case !ok:
		err = &Denial{Principal: c.principal, Action: a, Object: o, Why: err.Error()}
	case d.AuditOnly:
		c.audit(a, o, WouldDeny, tasks...)
		return nil
	}
	c.audit(a, o, Denied, tasks...)
	return err
}

// Log writes an audit record for an action of the caller that was decided in another way.
func Log(ctx context.Context, a Action, o Object, result Result) {
	if c := callerOf(ctx); c != nil {
		c.audit(a, o, result)
	}
}

// Can is Check without an audit record, for filtering lists.
func Can(ctx context.Context, a Action, o Object) bool {
	c := callerOf(ctx)
	if c == nil || a == Public {
		return true
	}
	err := c.checker.Authorizer.Authorize(ctx, c.principal, a, o)
	d, ok := errors.AsType[*Denial](err)
	return err == nil || ok && d.AuditOnly
}

// Allow is Check for a handler. When it returns false, it has answered the request.
func Allow(w http.ResponseWriter, r *http.Request, a Action, o Object) bool {
	err := Check(r.Context(), a, o)
	if err != nil {
		WriteError(w, err)
	}
	return err == nil
}

// WriteError answers a request with an error from Check: 403, or 401 if the caller is anonymous, or 503
// for ErrUnavailable.
func WriteError(w http.ResponseWriter, err error) {
	d, _ := errors.AsType[*Denial](err)
	switch {
	case errors.Is(err, ErrUnavailable):
		w.Header().Set("Retry-After", "1")
		writeError(w, http.StatusServiceUnavailable, offer.ReasonNotLeader, err)
	case d != nil && d.Principal.Anonymous():
		writeError(w, http.StatusUnauthorized, offer.ReasonForbidden, fmt.Errorf("%w; a client certificate or a token is required", err))
	default:
		writeError(w, http.StatusForbidden, offer.ReasonForbidden, err)
	}
}

func writeError(w http.ResponseWriter, status int, reason offer.Reason, err error) {
	if status == http.StatusUnauthorized {
		w.Header().Add("WWW-Authenticate", `Bearer realm="meros"`)
	}
	// Clients of the master read "error", and those of Marathon and Chronos "message".
	body := map[string]any{"error": err.Error(), "message": err.Error(), "reason": reason}
	if coded, ok := errors.AsType[codedError](err); ok {
		body["code"] = coded.ErrorCode()
	}
	httpjson.Reply(w, status, body)
}

// A codedError is one that clients act on, such as a revoked certificate.
type codedError interface {
	error
	ErrorCode() string
}

func (c *caller) audit(a Action, o Object, result Result, tasks ...offer.TaskID) {
	if c.checker.Auditor == nil {
		return
	}
	r := Record{Time: time.Now(), Component: c.checker.Component, Principal: c.principal.Name, Groups: c.principal.Groups,
		Credential: c.principal.Credential, From: c.from, Request: c.request, Action: a, Object: o, Tasks: tasks, Result: result}
	c.mu.Lock()
	hold := c.holding && result != Denied && a.changes() && len(c.held) < maxHeld
	if hold {
		c.held = append(c.held, r)
	}
	c.mu.Unlock()
	if !hold {
		c.checker.write(r)
	}
}

// release writes the records that waited for the status of the answer.
func (c *caller) release(status int) {
	c.mu.Lock()
	held := c.held
	c.holding, c.held = false, nil
	c.mu.Unlock()
	for _, r := range held {
		r.Status = status
		c.checker.write(r)
	}
}

// A statusWriter has changes audited before their caller hears of them.
type statusWriter struct {
	http.ResponseWriter
	caller *caller
}

func (w *statusWriter) WriteHeader(status int) {
	interim := status < http.StatusOK && status != http.StatusSwitchingProtocols
	if !interim {
		w.caller.release(finalStatus(w.ResponseWriter, status))
	}
	w.ResponseWriter.WriteHeader(status)
}

// finalStatus returns the status that the client gets. A guard in front of the Checker may answer in
// the handler's place.
func finalStatus(w http.ResponseWriter, status int) int {
	for {
		if guard, ok := w.(interface{ FinalStatus(int) int }); ok {
			status = guard.FinalStatus(status)
		}
		wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
		if !ok {
			return status
		}
		w = wrapper.Unwrap()
	}
}

func (w *statusWriter) Write(b []byte) (int, error) {
	w.caller.release(http.StatusOK)
	return w.ResponseWriter.Write(b)
}

func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
