package metrics

import (
	"crypto/tls"

	"github.com/meros-project/meros/internal/auth/ca"
)

// Certificate says when a node's certificate expires, and with a configuration from package pki also
// when its authority does. It returns nothing for a nil cfg.
func Certificate(cfg *tls.Config) []Figure {
	own := Figure{Name: "meros_tls_certificate_expiry_timestamp_seconds", Help: "Unix time at which this node's certificate expires."}
	if id := ca.Of(cfg); id != nil && id.Leaf() != nil {
		certificate, authority := id.Expiry()
		own.Value = float64(certificate.Unix())
		return []Figure{own, {Name: "meros_tls_ca_expiry_timestamp_seconds", Help: "Unix time at which the last trusted authority expires.",
			Value: float64(authority.Unix())}}
	}
	if cfg == nil || len(cfg.Certificates) == 0 || cfg.Certificates[0].Leaf == nil {
		return nil
	}
	own.Value = float64(cfg.Certificates[0].Leaf.NotAfter.Unix())
	return []Figure{own}
}
