package uplink

import (
	"context"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// leaderContact is what the slave last heard from a leader.
type leaderContact struct {
	mu      sync.Mutex
	at      time.Time
	masters *message.Masters // nil if that leader cannot hand over
}

func (c *leaderContact) record(envs []message.Envelope) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = time.Now()
	for _, env := range envs {
		switch m := env.Message.(type) {
		case *message.SlaveRegistered:
			c.masters = m.Masters
		case *message.Ping:
			c.masters = m.Masters
		}
	}
}

// missedPing reports whether a ping is overdue. A slave that has heard no leader since its start has
// missed one, and knows only the masters of its configuration.
func (c *leaderContact) missedPing() (missed bool, masters message.Masters) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.masters == nil {
		return c.at.IsZero(), masters
	}
	return time.Since(c.at) > c.masters.PingInterval*7/6, *c.masters
}

// WatchMasters reports to every master while the leader is silent or asks for it. The masters count
// the reports, and the leader hands over to one that more slaves reach. The leader gets reports too,
// so that a slave which is merely too busy to read its pings is no evidence against it.
func (l *Link) WatchMasters(ctx context.Context, id func() offer.SlaveID) {
	poller := transport.Poller{Dialer: l.Dialer}
	defer poller.Stop()
	for retry.Sleep(ctx, transport.PollTimeout); ctx.Err() == nil; retry.Sleep(ctx, transport.PollInterval) {
		missed, masters := l.contact.missedPing()
		if !missed && !masters.Survey || id() == "" {
			poller.Stop()
			continue
		}
		if missed && l.own != nil {
			// No other master could tell this slave of a new leader.
			masters.Addresses = l.own.Addresses()
		}
		poller.Ask(ctx, masters.Addresses, message.Watch{Slave: id()})
		if missed { // makes the detector leave a master that is cut off too
			limited, cancel := context.WithTimeout(ctx, transport.PollInterval)
			_, _ = l.detector.Detect(limited, election.Peer{})
			cancel()
		}
	}
}
