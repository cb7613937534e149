// Package reach compares how many masters and slaves each master reaches, and has the leader hand
// over to a better connected follower.
//
// # An example
//
// Suppose that the leader m1 loses its link to half of the slaves, and the follower m2 still
// reaches them all. A slave that has missed a ping reports to every master in its --master, or to
// all masters with gossip or ZooKeeper. So m2 is known to reach more slaves than m1, and m1 hands
// over. The follower must have reached, for 5 s:
//
//   - a tenth more slaves than the leader (at least one more), and a majority of the masters; or
//   - with Raft, more masters than the leader, unless the leader reaches a tenth more slaves.
//
// Above 100 slaves, reports come less often: every 8 s at 10,000. A slave that has never registered
// is not counted. A follower whose disk stalled in the last minute is passed over. The next
// hand-over waits a minute, and twice as long with each repeat, up to about an hour. The wait
// returns to a minute once no hand-over was needed for 10 minutes after the last wait.
package reach

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// Env is what a Watch needs of its master.
type Env struct {
	Dialer          transport.Dialer
	Log             *slog.Logger
	PingMisses      int // after which a slave is unreachable
	TransferTimeout time.Duration

	Address         func() string
	Leads           func() bool
	LeaderChanged   func() <-chan struct{}
	Members         func(context.Context) ([]election.Member, error)
	Transfer        func(ctx context.Context, id string) error
	ElectorProblems func() []offer.Problem
	Registry        func() *registry.View
	SlavesReached   func(reportAge time.Duration) int // older reports do not count
	Report          func(offer.Problem)               // lists an event
}

// A Watch is a master's evidence of which masters and slaves it and its peers reach.
type Watch struct {
	env          Env
	masters      atomic.Pointer[message.Masters] // for the slaves; nil without a second voter
	pingInterval atomic.Int64                    // the core's, as of its last ping
	arrivals     arrivals                        // only Run uses it

	mu      sync.Mutex
	own     message.Reach          // has no counts unless it leads or the leader asks
	asked   time.Time              // when the leader last did
	answers map[string]reachAnswer // by address
	judge   handoverJudge
}

// New returns a Watch.
func New(env Env) *Watch { return &Watch{env: env} }

type reachAnswer struct {
	reach *message.Reach // nil if it has sent none
	at    time.Time
}

// isFresh reports whether another master's evidence of this time still counts.
func isFresh(at time.Time) bool { return time.Since(at) < transport.PollTimeout }

// Masters returns the list for a message to a slave, or nil without a second voter. The ping limit
// is that of the message, or zero.
func (s *Watch) Masters(pingLimit time.Duration) *message.Masters {
	known := s.masters.Load()
	if known == nil {
		return nil
	}
	if pingLimit > 0 {
		s.pingInterval.Store(int64(pingLimit) / int64(max(s.env.PingMisses, 2)))
	}
	out := *known
	out.PingInterval = time.Duration(s.pingInterval.Load())
	out.Spread = min(out.Spread, 2*out.PingInterval)
	return &out
}

// A master takes smallFleet slaves at once. For each further one, slaves spread their dials over about
// the processor time of a handshake and a registration.
const (
	smallFleet     = 100
	spreadPerSlave = 3 * time.Millisecond
	maxSpread      = 30 * time.Second
)

func spreadFor(slaves int) time.Duration {
	return min(time.Duration(max(slaves-smallFleet, 0))*spreadPerSlave, maxSpread)
}

// Answer returns this master's evidence to a leader that asks for it.
func (s *Watch) Answer() *message.Reach {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = time.Now()
	own := s.own
	own.Handovers, own.SinceHandover = s.judge.handovers, time.Since(s.judge.last)
	return &own
}

// Run gathers the evidence, and hands over when the judge says so. Masters poll each other
// only while the leader lacks a master or a tenth of the slaves.
func (s *Watch) Run(ctx context.Context) {
	s.answers = map[string]reachAnswer{}
	poller := transport.Poller{
		Dialer: s.env.Dialer,
		Answer: func(address string, l *message.Leader) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.answers[address] = reachAnswer{l.Reach, time.Now()}
		},
	}
	defer poller.Stop()
	for leading := false; ; {
		changed := s.env.LeaderChanged()
		if now := s.env.Leads(); now != leading {
			leading = now
			s.arrivals = arrivals{last: time.Now()}
			poller.Stop() // the question changes
		}
		poll, heir := s.weighReach(ctx, leading)
		poller.Ask(ctx, poll, message.Watch{Reach: leading})
		if heir != nil {
			s.handOver(ctx, heir)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(transport.PollInterval):
		}
	}
}

// weighReach updates the counts. It returns the masters to poll, and the one to hand over to, if any.
func (s *Watch) weighReach(ctx context.Context, leading bool) (poll []string, heir *rival) {
	members, _ := s.env.Members(ctx)
	// Before the lock, which each answer about the leader needs.
	stalled := slices.ContainsFunc(s.env.ElectorProblems(), func(p offer.Problem) bool {
		return p.Code != "master-lagging" && p.Code != "master-disk-slow"
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.own = message.Reach{Masters: 1, Stalled: stalled}
	var rivals []rival
	needed := !leading && isFresh(s.asked)
	for _, o := range members {
		if !o.Voter || o.Address == s.env.Address() {
			continue
		}
		poll = append(poll, o.Address)
		needed = needed || o.Unresponsive
		// An elector whose masters do not talk, as with ZooKeeper, calls none unresponsive. Its leader
		// thus reaches them all, and only slaves count.
		a := s.answers[o.Address]
		if isFresh(a.at) || leading && !o.Unresponsive {
			s.own.Masters++
		}
		if leading && isFresh(a.at) && a.reach != nil {
			rivals = append(rivals, rival{Peer: o.Peer, Reach: *a.reach})
		}
	}
	spread := spreadFor(s.env.Registry().SlaveCount())
	delay := transport.PollDelay(spread)
	if len(poll) > 0 && (leading || needed) {
		s.own.Slaves = s.env.SlavesReached(transport.PollTimeout + delay)
		needed = needed || tenthMore(s.env.Registry().SlaveCount(), s.own.Slaves)
	}

	if s.arrivals.continuing(time.Now(), s.own.Slaves, spread) {
		rivals = nil
	}
	heir, survey := s.judge.step(time.Now(), s.own, rivals, len(poll)+1, time.Duration(s.pingInterval.Load())+delay)
	if len(poll) == 0 {
		s.masters.Store(nil)
	} else {
		s.masters.Store(&message.Masters{Addresses: append(poll, s.env.Address()), Survey: survey, Spread: spread})
	}
	if !needed {
		clear(s.answers)
		poll = nil
	}
	return poll, heir
}

func (s *Watch) handOver(ctx context.Context, heir *rival) {
	s.env.Log.Warn("handing the leadership to a better connected master", "to", heir.Address, "its_masters", heir.Masters, "its_slaves", heir.Slaves)
	ctx, cancel := context.WithTimeout(ctx, s.env.TransferTimeout)
	defer cancel()
	if err := s.env.Transfer(ctx, heir.ID); err != nil {
		s.env.Log.Warn("failed to hand over the leadership", "err", err)
		return
	}
	s.env.Report(offer.Problem{Code: "leader-handed-over", Severity: offer.SeverityInfo, Kind: "master",
		Message: fmt.Sprintf("handed the leadership to %s, which reached more masters or slaves", heir.Address),
		Advice:  "Check its network and firewall: the fault may still be there."})
}

// Problems reports a follower that is better connected than this leader.
func (s *Watch) Problems() []offer.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.judge.better) == 0 || s.judge.better[0].steps < evidenceSteps/2 {
		return nil
	}
	r := s.judge.better[0]
	return []offer.Problem{{Code: "leader-poorly-connected", Severity: offer.SeverityWarning, Kind: "master", Since: r.since,
		Message: fmt.Sprintf("leads with %d of the masters and %d of the slaves, while %s reaches %d and %d", s.own.Masters, s.own.Slaves, r.Address, r.Masters, r.Slaves),
		Advice:  "Check its network and firewall. If it does not hand over by itself, use meros members --transfer " + r.Address + "."}}
}
