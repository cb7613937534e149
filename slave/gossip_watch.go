package slave

import (
	"context"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/offer"
)

const (
	gossipCheckEvery = 10 * time.Second
	gossipSplitAfter = time.Minute // a repaired partition has usually healed by then
)

// watchGossip reports a slave that is connected to the leader while its gossip has no master.
func watchGossip(ctx context.Context, detector election.Detector, masterAddress func() string, report func(offer.Problem)) {
	gossip, ok := detector.(interface{ SeesMaster() bool })
	if !ok {
		return
	}

	lastWhole, reported := time.Now(), ""
	for retry.Sleep(ctx, gossipCheckEvery) {
		if masterAddress() == "" || gossip.SeesMaster() {
			lastWhole = time.Now()
		}
		p := offer.Problem{Code: "slave-gossip-split", Severity: offer.SeverityWarning,
			Advice: "Check that it reaches the masters' gossip port by TCP and UDP, with the same key."}
		if time.Since(lastWhole) >= gossipSplitAfter {
			p.Message = "has no master in its gossip, and may not find the next leader"
		}
		if p.Message != reported {
			reported = p.Message
			report(p) // without a message, this clears it
		}
	}
}
