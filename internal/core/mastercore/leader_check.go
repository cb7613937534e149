package mastercore

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
)

// leaderChecks batches the replies that are safe only while this master leads: lease renewals,
// lease expiries and answers about unknown tasks (see query). A committed Confirm proves that no
// later reign had begun when it was proposed, as Raft's ReadIndex does. One is in flight at a time,
// and it covers everything queued before it.
type leaderChecks struct {
	renewals []uint32 // slaves that have asked since the last proposal
	expired  []uint32 // slaves with leases that appear to have expired
	queries  []query  // received since the last proposal
	inFlight bool
	next     moment // the earliest time of the next proposal
	soon     moment // the same, if it carries queries
	timer    moment // when the timer fires; zero if none is set

	open    int // unanswered queries, including those in a proposal or job
	dropped int // queries dropped since the last log event
}

// confirmPause is the minimum time between two checks, so that a large fleet's renewals share
// commits. queryPause is the shorter minimum between checks that carry queries.
const (
	confirmPause = 100 * time.Millisecond
	queryPause   = 20 * time.Millisecond
)

// leaderCheck is one Confirm in flight, with the requests that were queued before it was proposed.
type leaderCheck struct {
	renewals []renewal
	expired  []uint32
	queries  []query
	at       moment
}

// renewal is one slave's request to renew its leases.
type renewal struct {
	n    uint32
	conn ConnID
	seq  uint64
}

// proposeConfirmation proposes a leader check if requests are queued and none is in flight. If the
// pause has not passed, it sets a timer instead.
func (c *Core) proposeConfirmation() {
	p := &c.confirm
	if p.inFlight || len(p.renewals)+len(p.expired)+len(p.queries) == 0 {
		return
	}
	at := p.next
	if len(p.queries) > 0 {
		at = p.soon
	}
	if c.tick < at {
		if p.timer == 0 || p.timer > at {
			p.timer = at
			c.timers.set(timerConfirm, 0, at)
		}
		return
	}
	p.inFlight, p.next = true, c.in(confirmPause)
	done := &leaderCheck{expired: p.expired, queries: p.queries, at: c.tick}
	if len(done.queries) > 0 {
		p.soon = c.in(queryPause)
	}
	for _, n := range p.renewals {
		if s := c.slaves.mut(n); s.renewal != 0 {
			done.renewals = append(done.renewals, renewal{n, s.conn, s.renewal})
			s.renewal = 0
		}
	}
	p.renewals, p.expired, p.queries = nil, nil, nil
	c.propose(done, &registry.Confirm{})
}

func (p *leaderCheck) committed(c *Core, results []registry.Result) {
	c.confirm.inFlight = false
	if bad := results[0].Err; bad != nil {
		c.resign(bad)
		return
	}
	for _, r := range p.renewals {
		if s := c.slaves.mut(r.n); s.conn == r.conn && s.connected() {
			c.markLeasesRenewed(r.n, s)
			c.send(s.conn, &message.Renewed{Seq: r.seq})
		}
	}
	for _, n := range p.expired {
		c.expireLeases(n, c.slaves.mut(n), p.at)
	}
	if j := (&answerJob{p.queries}); j.run(c) {
		c.jobs = append(c.jobs, j)
	}
	c.proposeConfirmation()
}
