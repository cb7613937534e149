package slave

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/offer"
)

const (
	// restoreGap is a jump of the leader epoch that only a restore explains.
	restoreGap = 1 << 18
	// refusalsBeforeAsking is more attempts than an election usually takes.
	refusalsBeforeAsking = 10
)

// checkLaterRestore returns why a leader turns this slave away as if it did not lead, or nil. A master
// does that to a slave that has seen a later epoch.
func (s *Slave) checkLaterRestore(ctx context.Context, address string) error {
	answer, err := s.askMaster(ctx, address)
	seen := s.reign.Load()
	if err != nil || answer.Reign == 0 || seen < answer.Reign+restoreGap {
		return nil
	}
	return offer.Refuse(offer.ReasonOldReign, fmt.Sprintf("slave: master %s leads in epoch %d, but this slave has followed a later restore, in epoch %d. "+
		"Unless the masters of that restore still run, take a new backup or snapshot of this master, "+
		"and restore that on a host whose clock is right", address, answer.Reign, seen))
}
