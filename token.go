package meros

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
)

// CreateToken makes a token for an operator or for workers, with the rights of the node's master,
// which need not lead. The node needs a secret, or credentials of the built-in authority. CreateToken
// waits until the node is ready and a master leads, or ctx ends.
func CreateToken(ctx context.Context, n *Node, spec pki.TokenSpec) (pki.Token, error) {
	fail := func(err error) (pki.Token, error) { return pki.Token{}, fmt.Errorf("meros: create a token: %w", err) }
	if c := n.config(); c.NoMaster || !c.isReplica() && !ca.Of(c.TLS).BuiltIn() {
		return fail(offer.Refuse(offer.ReasonUnsupported, "the node needs a master, and a secret or credentials of the built-in authority"))
	}
	select {
	case <-n.Ready():
	case <-ctx.Done():
		return fail(fmt.Errorf("the node is not ready: %w", ctx.Err()))
	}
	c := n.config()
	client := ca.NewClient(c.TLS)
	defer client.Close()
	var token pki.Token
	err := ca.Retry(ctx, c.Logger, "waiting for a leader to create a token", func() error {
		return client.Post(ctx, c.masters(n.Addr()), "/access/tokens", spec, &token)
	})
	if err != nil {
		return fail(err)
	}
	return token, nil
}
