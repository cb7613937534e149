package meros

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/offer/access/pki"
)

const revocationPoll = time.Second

// runCredentials renews the node's certificate until ctx ends or the certificate is revoked.
func runCredentials(ctx context.Context, n *Node) error {
	renewing, stop := context.WithCancel(ctx)
	var watching sync.WaitGroup
	id := ca.Of(n.cfg.Credentials.TLS())
	if n.cfg.isReplica() {
		watching.Go(func() { stopWhenSoleAndRevoked(renewing, n, id, stop) })
	}
	err := n.cfg.Credentials.Run(renewing)
	stop()
	watching.Wait()
	switch {
	case n.cfg.isReplica() && isSoleAndRevoked(ctx, n, id):
		return fmt.Errorf("meros: replica %s was restored with the credentials of one that had been replaced: %w; "+
			"keep its directory and start it again, and it certifies itself anew", n.Addr(), pki.ErrRevoked)
	case !errors.Is(err, pki.ErrRevoked):
		return err
	}
	n.Leave() // no master will talk to this node again, not even to have its tasks killed
	if n.cfg.isReplica() {
		return revokedReplicaError(n.Addr())
	}
	return err
}

// stopWhenSoleAndRevoked is needed because no other master is there to refuse the certificate.
func stopWhenSoleAndRevoked(ctx context.Context, n *Node, id *ca.Identity, stop func()) {
	for retry.Sleep(ctx, revocationPoll) {
		if isSoleAndRevoked(ctx, n, id) {
			stop()
		}
	}
}

func isSoleAndRevoked(ctx context.Context, n *Node, id *ca.Identity) bool {
	m := n.Master()
	if m == nil || !id.Revoked(id.Leaf()) {
		return false
	}
	members, _ := m.Members(ctx)
	return len(members) == 1 && members[0].Address == n.Addr()
}

// revokedReplicaError replaces the advice to get a join token, for which a replica has no setting.
func revokedReplicaError(address string) error {
	return fmt.Errorf("meros: replica %s was removed or replaced: %w; to admit it again, "+
		"start it with an empty directory and run meros members --add %[1]s", address, pki.ErrRevoked)
}
