// Package uplink keeps a slave connected to the leading master. It decides when the slave dials whom,
// and knows nothing of tasks, so that benchmarks can run it for thousands of slaves.
package uplink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// The pause between attempts to reach the leader is short, so that a new leader gets its slaves
// back quickly, and jittered, because all slaves reconnect at once.
const (
	minPause = 20 * time.Millisecond
	maxPause = 200 * time.Millisecond
)

// ErrOtherCluster marks a master that a new slave must not register with. Retrying cannot help.
var ErrOtherCluster = errors.New("slave: wrong cluster")

// A Link is one slave's way to the masters. It is safe for concurrent use.
type Link struct {
	// Dialer reaches the leader at its advertised address, also through NAT.
	Dialer transport.Dialer

	detector election.Detector
	own      *transport.AddressDetector // detector, unless that is the user's
	pool     *transport.Pool
	log      *slog.Logger
	contact  leaderContact
}

// New returns a Link that finds the leader as transport.Leaders does. Close it when done.
func New(given election.Detector, masters []string, dialer transport.Dialer, log *slog.Logger) *Link {
	l := &Link{Dialer: dialer, detector: given, own: transport.Leaders(given, masters, dialer, log), log: log}
	if l.own != nil {
		l.detector = l.own
		l.Dialer.Network = l.own.Network()
		l.pool = l.own.Pool()
	} else {
		l.pool = transport.NewPool(dialer)
	}
	return l
}

// RestrictTo limits the search for the leader to one cluster.
func (l *Link) RestrictTo(cluster offer.ClusterID) {
	if l.own != nil {
		l.own.Belong(string(cluster))
	}
}

// Spread returns how long a new leader may take to answer, because all slaves come at once.
func (l *Link) Spread() time.Duration { return l.pool.Spread() }

// Close closes the connections, and waits for their goroutines. Close any Session first.
func (l *Link) Close() {
	if l.own != nil {
		_ = l.own.Close()
	}
	l.pool.Close()
}

// An Attempt serves one Session, after a number of attempts that failed. It reports whether the
// leader answered.
type Attempt func(ctx context.Context, leader election.Peer, failures int) (answered bool, err error)

// Run makes attempts until ctx ends, or until one fails with ErrOtherCluster.
func (l *Link) Run(ctx context.Context, attempt Attempt) error {
	failures := 0
	backoff := retry.Backoff{First: minPause, Max: maxPause}
	var last election.Peer
	var outage transport.Complaint
	for ctx.Err() == nil {
		answered := false
		leader, err := l.detector.Detect(ctx, election.Peer{})
		if err == nil {
			answered, err = attempt(ctx, leader, failures)
		}
		if errors.Is(err, ErrOtherCluster) {
			return err
		}
		if ctx.Err() != nil {
			return nil
		}

		if answered {
			outage.Over()
		}
		outage.Failed(l.log, "not connected to the leader", fmt.Sprint(err), "leader", leader.Address)
		if answered || leader != last { // it may have just been elected, and not be ready yet
			failures = 0
			backoff.Reset()
		}
		last = leader
		failures++
		l.pause(ctx, leader, backoff.Next(), err)
	}
	return nil
}

// pause waits for up to limit after a failed attempt, and for longer after some refusals.
func (l *Link) pause(ctx context.Context, leader election.Peer, limit time.Duration, err error) {
	switch {
	case errors.Is(err, &offer.Refusal{Reason: offer.ReasonWrongCluster}):
		limit = 50 * maxPause // retrying soon will not help
	case errors.Is(err, &offer.Refusal{Reason: offer.ReasonOldReign}):
		limit = 10 * maxPause
	case errors.Is(err, &offer.Refusal{Reason: offer.ReasonInternal}):
		limit = 1000 * maxPause // this slave may have crashed the master; spare the next one
	}
	if wait := minPause/2 + rand.N(limit); limit > maxPause {
		retry.Sleep(ctx, wait)
	} else {
		transport.BackOff(ctx, l.detector, leader, wait)
	}
}
