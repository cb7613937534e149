package slave

import (
	"context"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// watchCertificate reports the expiry of a certificate from an outside authority until ctx ends. The
// leader knows those of the built-in one.
func (s *Slave) watchCertificate(ctx context.Context) {
	if s.cfg.TLS == nil || ca.Of(s.cfg.TLS).BuiltIn() {
		return
	}
	var reported offer.Problem
	for ; ctx.Err() == nil; retry.Sleep(ctx, 10*time.Second) {
		leaf, _ := transport.Leaf(s.cfg.TLS) // nil if it cannot be known
		if p := ca.LeafProblem(leaf, time.Now()); p.Message != reported.Message {
			s.report.ClearProblem(reported.Code)
			s.report.SetProblem(p)
			reported = p
		}
	}
}
