package slave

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

// watchBridge restores the bridge's rules whenever another program has removed them, until ctx ends.
// Without them the containers pass their health checks, but no other host reaches them.
func (s *Slave) watchBridge(ctx context.Context) {
	for s.bridge != nil {
		retry.Sleep(ctx, bridgeCheckEvery)
		switch restored, err := s.bridge.RestoreRules(ctx); {
		case ctx.Err() != nil:
			return
		case err != nil:
			s.cfg.Logger.Error("failed to restore the bridge's nftables rules", "err", err)
		case restored:
			s.cfg.Logger.Warn("restored the bridge's nftables rules, which another program had removed")
		}
	}
}
