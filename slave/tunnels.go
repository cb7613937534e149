package slave

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/reply"
)

// offersTunnels reports whether the HTTP API may be reached through the leader. A slave with TLS
// that checks no client certificates would take every such caller for a local operator.
func (s *Slave) offersTunnels() bool {
	if s.cfg.NoTunnels || s.listener == nil {
		return false
	}
	return s.cfg.TLS == nil || s.wantsCertificates()
}

// serveTunnels serves the HTTP API on the connections of dialBack, until ctx ends.
func (s *Slave) serveTunnels(ctx context.Context) error {
	if !s.offersTunnels() {
		return nil
	}
	return s.serveAPI(ctx, s.tunnels, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isExecutorPath(r.URL.Path) {
			reply.Fail(w, reply.Error(http.StatusForbidden, "the executor API is not served through a tunnel"))
			return
		}
		s.handler.ServeHTTP(w, r)
	}))
}

// dialBack opens the tunnel that the leader has asked for.
func (s *Slave) dialBack(ctx context.Context, leader string, m *message.DialBack) {
	const code = "slave-tunnel-failed"
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return s.dialer.Dial(ctx, leader, transport.HTTP)
	}
	switch err := s.tunnels.DialBack(ctx, dial, m.Ticket, m.From); {
	case err == nil:
		s.report.ClearProblem(code)
	case ctx.Err() == nil:
		s.report.PassingProblem(offer.Problem{Code: code, Severity: offer.SeverityWarning,
			Message: fmt.Sprintf("failed to open a tunnel to the leader for logs, exec or files: %.300s", err),
			Advice:  "If its link was down, try again. Otherwise let it open further connections to the masters' port, or let clients dial its own."})
	}
}

func (s *Slave) health(w http.ResponseWriter, r *http.Request) {
	w.WriteHeader(tunnel.HealthStatus(r, s.ID()))
}
