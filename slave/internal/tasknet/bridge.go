package tasknet

import (
	"context"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
)

const bridgeCheckEvery = 5 * time.Second

// A ruleRestorer is the bridge isolator.
type ruleRestorer interface {
	RestoreRules(context.Context) (restored bool, err error)
}

// WatchBridge restores the bridge's rules whenever another program has removed them, until ctx ends.
// Without them the containers pass their health checks, but no other host reaches them.
func (n *Network) WatchBridge(ctx context.Context) {
	for n.bridge != nil {
		retry.Sleep(ctx, bridgeCheckEvery)
		switch restored, err := n.bridge.RestoreRules(ctx); {
		case ctx.Err() != nil:
			return
		case err != nil:
			n.env.Log.Error("failed to restore the bridge's nftables rules", "err", err)
		case restored:
			n.env.Log.Warn("restored the bridge's nftables rules, which another program had removed")
		}
	}
}
