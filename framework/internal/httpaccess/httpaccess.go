// Package httpaccess puts the REST interfaces of Marathon and Chronos behind the HTTP guard and
// access control.
package httpaccess

import (
	"context"
	"errors"
	"net/http"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/offer/access"
)

// Wrap authenticates requests with checker. Without one, a caller that an outer access.Checker has
// authenticated stays who it is. Those whom httpguard.Trust covers or the cluster has certified may do
// everything, except that tasks only read, and all others are anonymous and may do nothing.
//
// /ping is always open. A node lets viewers reach /metrics and /metrics/prometheus of the result.
func Wrap(guard httpguard.Config, checker *access.Checker, cluster func() *framework.Config, next http.Handler) http.Handler {
	checked := localChecker(cluster).Handler(next)
	if checker != nil {
		checked = checker.Handler(httpguard.CapConnections(httpguard.Reauthenticate(checker.Authenticator, httpguard.KeepSlavesOut(checker.Authorizer, next))))
	}
	guarded := httpguard.Wrap(guard, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, known := access.PrincipalFrom(r.Context()); known && checker == nil || r.URL.Path == "/ping" {
			next.ServeHTTP(w, r)
			return
		}
		checked.ServeHTTP(w, r)
	}))
	return &hosted.OwnAPI{Handler: guarded}
}

func localChecker(cluster func() *framework.Config) *access.Checker {
	callers := new(httpguard.Callers)
	return &access.Checker{
		Authenticator: access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) {
			var trust httpguard.Trust
			if cfg := cluster(); cfg != nil { // a launcher has none before it runs
				trust = httpguard.Trust{TLS: cfg.TLS, Insecure: cfg.Insecure}
			}
			if !trust.Covers(r) && !trust.HasClusterCertificate(r) {
				return access.Principal{}, nil
			}

			certified := r.TLS != nil && len(r.TLS.VerifiedChains) > 0
			if !Reads(r) && !certified && callers.Of(r).Task {
				return access.Principal{Groups: []string{access.GroupTask}}, nil
			}
			return access.Principal{Groups: []string{access.GroupLocal}}, nil
		}),
		Authorizer: access.AuthorizerFunc(func(_ context.Context, p access.Principal, _ access.Action, _ access.Object) error {
			if p.Anonymous() {
				return errors.New(httpguard.TrustAdvice)
			}
			if p.In(access.GroupTask) {
				return errors.New("tasks on this host may only read")
			}
			return nil
		}),
	}
}

// Reads reports whether a request changes nothing.
func Reads(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// Admit refuses anonymous callers who may not view everything, so that they get 401 and not an empty
// list. When it returns false, it has answered the request.
func Admit(w http.ResponseWriter, r *http.Request, view access.Action) bool {
	p, known := access.PrincipalFrom(r.Context())
	return !known || !p.Anonymous() || access.Allow(w, r, view, access.Object{})
}

// Status returns the HTTP status for an error of access.Check.
func Status(err error) int {
	if errors.Is(err, access.ErrUnavailable) {
		return http.StatusServiceUnavailable
	}
	if d, ok := errors.AsType[*access.Denial](err); ok && d.Principal.Anonymous() {
		return http.StatusUnauthorized
	}
	return http.StatusForbidden
}
