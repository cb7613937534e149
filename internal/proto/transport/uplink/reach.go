package uplink

import (
	"context"
	"math/rand/v2"
	"slices"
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
	excused time.Time        // until then, no ping counts as missed
}

// excuse allows for the time in which slaves wait their turn, which is no evidence against a leader.
func (c *leaderContact) excuse(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.excused = time.Now().Add(d)
}

// record notes a leader's messages, and returns the spread that it asks for.
func (c *leaderContact) record(envs []message.Envelope) (spread time.Duration) {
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
	if c.masters == nil {
		return 0
	}
	return c.masters.Spread
}

// missedPing reports whether a ping is overdue. A slave that has heard no leader since its start has
// missed one, and knows only the masters of its configuration.
func (c *leaderContact) missedPing() (missed bool, masters message.Masters) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.masters == nil {
		return c.at.IsZero(), masters
	}
	overdue := time.Since(c.at) > c.masters.PingInterval*7/6
	return overdue && !time.Now().Before(c.excused), *c.masters
}

// WatchMasters keeps a standby connection to every master until ctx ends.
//
// It reports to every master while the leader is silent or asks for it. The masters count
// the reports, and the leader hands over to one that more slaves reach. The leader gets reports too,
// so that a slave which is merely too busy to read its pings is no evidence against it.
func (l *Link) WatchMasters(ctx context.Context, id func() offer.SlaveID) {
	var standby standbyDials
	for retry.Sleep(ctx, transport.PollTimeout); ctx.Err() == nil; retry.Sleep(ctx, l.reportInterval()) {
		missed, masters := l.contact.missedPing()
		missing := l.pool.Missing(masters.Addresses)
		if !missed && !masters.Survey || id() == "" {
			l.pool.Keep(masters.Addresses)
			needed := len(missing) > 0 && !l.pool.DefersStandbys()
			if standby.due(needed, max(masters.PingInterval, 2*l.Spread(), time.Second)) {
				l.pool.Open(missing)
			}
			continue
		}

		recipients := masters.Addresses
		if missed && l.own != nil {
			// No other master could tell this slave of a new leader.
			recipients = l.own.Addresses()
		}
		l.pool.Keep(slices.Concat(masters.Addresses, recipients))
		l.pool.Report(recipients, id())
		if missed { // makes the detector leave a master that is cut off too
			limited, cancel := context.WithTimeout(ctx, transport.PollInterval)
			_, _ = l.detector.Detect(limited, election.Peer{})
			cancel()
		}
	}
}

// reportInterval is longer in a large cluster, where a report also counts for longer.
func (l *Link) reportInterval() time.Duration {
	return transport.PollInterval + transport.PollDelay(l.Spread())
}

// maxStandbyDoublings bounds the backoff of dials to a master that stays away.
const maxStandbyDoublings = 2

// standbyDials times the dials that nothing waits for. A master that restarts gets one from every slave.
type standbyDials struct {
	next     time.Time // zero if none is planned
	failures int
}

// due reports whether to dial now. That is at a random moment within window of the need for it.
func (s *standbyDials) due(needed bool, window time.Duration) bool {
	switch {
	case !needed:
		*s = standbyDials{}
	case s.next.IsZero():
		s.next = time.Now().Add(rand.N(min(window, time.Minute) << min(s.failures, maxStandbyDoublings)))
	case time.Now().After(s.next):
		*s = standbyDials{failures: s.failures + 1}
		return true
	}
	return false
}
