package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
)

// instanceReturn is how long an instance gets to reconnect, after a failover or its own restart.
const instanceReturn = 30 * time.Second

// announceSignalHashes tells a framework's leading instance when it may begin to store signal IDs as
// hashes, or must stop. Any instance may lead next, and only the master sees the idle standbys.
func (c *Core) announceSignalHashes(f *framework) {
	leader := c.conns[f.conn]
	if leader == nil {
		return
	}

	isOlder := func(standby *subscription) bool { return !c.conns[standby.conn].hashes }
	if !leader.hashes || slices.ContainsFunc(f.standbys, isOlder) {
		f.olderMayReturn = c.in(instanceReturn)
	}
	all := c.tick >= f.olderMayReturn
	if all == leader.allHash {
		return
	}

	leader.allHash = all
	news := message.NotAllInstances
	if all {
		news = message.AllInstances
	}
	c.sendToFramework(f, &message.Heartbeat{SignalHashes: news})
}
