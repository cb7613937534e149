package review

import (
	"context"
	"net/http"

	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/offer/access"
)

// A Mount describes a request to a handler that a program serves itself, perhaps with another CA and
// to another network. Such callers are trusted only while nothing checks them, so the server must know
// that there is no policy. Its own port need not: without TLS, any local process can pose as a master.
type Mount struct {
	// IsScrape is true for a request for the node's own metrics.
	IsScrape bool
	// HasClusterCertificate is true if the cluster's authority has issued the caller's certificate.
	HasClusterCertificate bool
	// IsStranger is true if httpguard.Trust does not cover the caller.
	IsStranger bool
}

// A mountKey has the client, because a program's handler may check the request again with its own.
type mountKey struct{ client *Client }

// WithMount marks the context of a request that has come through a mounted handler.
func (c *Client) WithMount(ctx context.Context, m Mount) context.Context {
	return context.WithValue(ctx, mountKey{c}, m)
}

// isVouchedFor reports whether the program has authenticated a mounted handler's caller in its own way.
func (c *Client) isVouchedFor(r *http.Request) bool {
	m, mounted := r.Context().Value(mountKey{c}).(Mount)
	return mounted && !m.HasClusterCertificate && httpguard.IsVouchedFor(r)
}

// distrusts reports whether the connection of a request says nothing about its sender.
func (c *Client) distrusts(r *http.Request) (bool, error) {
	m, mounted := r.Context().Value(mountKey{c}).(Mount)
	if !mounted {
		outer, _ := access.PrincipalFrom(r.Context()) // of a server in front, which has then decided
		return c.cfg.OnlyLoopback && outer.Anonymous() && !(httpguard.Trust{}).Covers(r), nil
	}
	if m.HasClusterCertificate {
		return false, nil
	}
	if c.cfg.OwnAuthorizer || m.IsStranger {
		return true, nil
	}

	a, err := c.lookUp(r.Context(), about(access.Principal{}))
	return err == nil && a.isEnforced(), err
}
