package review

import (
	"context"
	"crypto/tls"
	"net/http"

	"github.com/meros-project/meros/offer/access"
)

// A Mount describes a handler that a program serves itself, perhaps with another CA and to another
// network. Its callers are trusted only while nothing checks them, so it needs to know that there is no
// policy. The server's own port does not: without TLS, any local process can pose as a master there.
type Mount struct {
	// Authenticates and Authorizes are true if the program has an Authenticator or an Authorizer.
	Authenticates, Authorizes bool
	// IsScrape is true for a request for the node's own metrics.
	IsScrape bool
	// IssuedByCluster reports whether a certificate that the program's server has verified is the
	// cluster's.
	IssuedByCluster func(*tls.ConnectionState) bool
}

type mountKey struct{}

// WithMount marks the context of a request that has come through a mounted handler.
func WithMount(ctx context.Context, m Mount) context.Context {
	return context.WithValue(ctx, mountKey{}, m)
}

// distrusts reports whether the connection of a request says nothing about its sender.
func (c *Client) distrusts(r *http.Request) (bool, error) {
	m, mounted := r.Context().Value(mountKey{}).(Mount)
	if !mounted || c.cfg.Certificates && m.IssuedByCluster(r.TLS) {
		return false, nil
	}
	if m.Authenticates || m.Authorizes {
		return true, nil
	}

	a, err := c.lookUp(r.Context(), about(access.Principal{}))
	return err == nil && a.isEnforced(), err
}
