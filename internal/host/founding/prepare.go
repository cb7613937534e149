package founding

import (
	"context"
	"net"
	"net/http"

	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/access/pki"
)

// Hooks are what [Prepare] needs from the node of a replica.
type Hooks struct {
	// Restore is meros.Restore for this node.
	Restore func(context.Context, master.RestoreOptions) (master.Restored, error)
	// Waiting is called when the replica begins to wait for credentials, with its state meanwhile.
	// It returns the handler for the master's port.
	Waiting func(ready, awaitsRestore func() bool) http.Handler
	// MaxAnonymous limits the connections to that handler.
	MaxAnonymous int
}

// A Start has the settings with which the master is to start.
type Start struct {
	Raft raft.Config
	// These are set for a replica only. The caller closes the listener.
	Credentials *pki.Credentials
	Listener    net.Listener
}

// Prepare returns once the master may start, or with an error.
func Prepare(ctx context.Context, c Settings, hooks Hooks) (Start, error) {
	g := &gate{cfg: c, dir: restoreDir(c.raftDir()), restore: hooks.Restore}
	if err := g.finishRestore(); err != nil {
		return Start{}, err
	}
	if c.isReplica() {
		return joinReplicas(ctx, c, hooks, g)
	}
	if err := c.checkNotSuperseded(ctx); err != nil {
		return Start{}, err
	}
	start := Start{Raft: c.Raft}
	err := g.await(ctx, &start.Raft)
	return start, err
}
