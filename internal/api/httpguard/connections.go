package httpguard

import (
	"context"
	"errors"
	"net/http"

	"github.com/meros-project/meros/internal/auth/callerslots"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// maxConnections is what the caps on connections to a slave or a framework's API are shares of.
const maxConnections = 16384

// CapConnections applies AdmitConnection for a server that has only HTTP connections. It belongs
// inside an access.Checker.
func CapConnections(next http.Handler) http.Handler {
	slots := &callerslots.Counter{Connections: true}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if AdmitConnection(w, r, slots, maxConnections) {
			next.ServeHTTP(w, r)
		}
	})
}

// AdmitConnection counts a connection against the cap of the first named or trusted caller that uses
// it. When it returns false, it has answered the request.
func AdmitConnection(w http.ResponseWriter, r *http.Request, slots *callerslots.Counter, limit int) bool {
	ctx := r.Context()
	if isStranger(ctx) {
		return true
	}
	err := transport.HoldWithConn(ctx, func() (release func(), err error) {
		return takeConnection(ctx, slots, limit)
	})
	return admitUnlessCapped(w, err)
}

// AdmitRequest is AdmitConnection for a connection that a proxy shares between callers. It counts
// against each caller's cap only until done is called.
func AdmitRequest(w http.ResponseWriter, r *http.Request, slots *callerslots.Counter, limit int) (done func(), ok bool) {
	if isStranger(r.Context()) {
		return func() {}, true
	}
	release, err := takeConnection(r.Context(), slots, limit)
	if err != nil {
		return func() {}, admitUnlessCapped(w, err)
	}
	return release, true
}

func isStranger(ctx context.Context) bool {
	p, _ := access.PrincipalFrom(ctx)
	return p.Name == "" && !p.In(access.GroupLocal)
}

func takeConnection(ctx context.Context, slots *callerslots.Counter, limit int) (release func(), err error) {
	terms, err := access.TermsOf(ctx)
	if err != nil {
		return nil, err
	}
	if terms.Allows(access.RegisterSlave, access.Object{}) { // slots would not count it
		if err := transport.CountAsTrusted(ctx); err != nil {
			return nil, offer.Refuse(offer.ReasonLimitReached, err.Error())
		}
		return func() {}, nil
	}

	release, err = slots.Take(ctx, "connections", limit)
	if err == nil { // or its long polls would use up the room for its host's new connections
		transport.NoStranger(ctx)
	}
	return release, err
}

func admitUnlessCapped(w http.ResponseWriter, err error) bool {
	refusal, capped := errors.AsType[*offer.Refusal](err)
	if capped { // otherwise no master answers, and the handler's own checks decide
		w.Header().Set("Connection", "close")
		w.Header().Set("Retry-After", "1")
		http.Error(w, refusal.Message, http.StatusTooManyRequests)
	}
	return !capped
}
