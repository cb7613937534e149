package slave

import (
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/meros-project/meros/internal/transport"
)

// callerKey is where a connection's context has the func that says why its caller is refused, or nothing.
type callerKey struct{}

// withCaller notes with a connection who has opened it. That is found out once, and not before it is needed.
func (s *Slave) withCaller(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, callerKey{}, sync.OnceValue(func() string { return s.refusal(c) }))
}

// keepTasksOut refuses tasks, which are to see no more of each other here than anywhere else, everything but /health and the
// executor API, which authenticates its callers itself. Who shows a certificate over
// TLS is known by that.
func keepTasksOut(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		refusal, asks := r.Context().Value(callerKey{}).(func() string)
		if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 || r.URL.Path == "/health" || isExecutorPath(r.URL.Path) {
			asks = false
		}
		if asks {
			if why := refusal(); why != "" {
				fail(w, httpError(http.StatusForbidden, why))
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// keepNodesOut refuses, where certificates say what they are for, those of other slaves everything but /health.
func keepNodesOut(domain string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/health" && !transport.Entitled(r.TLS, domain, transport.FrameworkDuty, transport.OperatorDuty) {
			fail(w, httpError(http.StatusForbidden, "the certificate is neither a framework's nor an operator's"))
			return
		}
		next.ServeHTTP(w, r)
	})
}
