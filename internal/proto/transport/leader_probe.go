package transport

import (
	"cmp"
	"context"
	"net"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
)

// The pause between two checks whether a leader is silent. Two checks are longer than masters stay
// silent by default; the first comes early, before the master has said how often it pings.
const firstLook, lookEvery = 3 * time.Second, 10 * time.Second

// ExpectWithin tells Successor that the leader gives up on this peer after limit, and pings it five
// times as often. A successor is then looked for early enough to reach it within that limit.
func (c *Conn) ExpectWithin(limit time.Duration) { c.look.Store(int64(max(limit/5, firstLook))) }

// DialLeader connects to the leader, but gives up when the detector names another one.
func (d Dialer) DialLeader(ctx context.Context, detector election.Detector, leader election.Peer) (net.Conn, error) {
	ctx, stop := WhileLeads(ctx, detector, leader)
	defer stop()
	return d.Dial(ctx, leader.Address, Node)
}

// WhileLeads returns a context that ends when the detector names another leader. Call stop when done.
func WhileLeads(ctx context.Context, detector election.Detector, leader election.Peer) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		if _, err := detector.Detect(ctx, leader); err == nil {
			cancel()
		}
	})
	return ctx, func() {
		cancel()
		wg.Wait()
	}
}

// BackOff waits before the next attempt to reach a leader, but not after another one is known.
func BackOff(ctx context.Context, d election.Detector, failed election.Peer, wait time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if _, err := d.Detect(ctx, failed); err != nil {
		<-ctx.Done()
	}
}

// Successor returns the master that leads in place of the leader at the other end of conn, as soon as the detector tells of one, or its error. Whoever
// should tell it may hang, too: while the leader is silent, the detector is asked anew. To be silent is no reason to be left.
func Successor(ctx context.Context, d election.Detector, leader election.Peer, conn *Conn) (election.Peer, error) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		look := time.NewTimer(firstLook)
		defer look.Stop()
		heard, silent := conn.frames.Load(), false
		for {
			select {
			case <-look.C:
			case <-ctx.Done():
				return
			}
			before := heard
			if heard = conn.frames.Load(); heard == before && silent {
				_, _ = d.Detect(ctx, election.Peer{}) // what it finds out, it tells below
			}
			silent = heard == before
			look.Reset(min(cmp.Or(time.Duration(conn.look.Load()), lookEvery), lookEvery))
		}
	})
	return d.Detect(ctx, leader)
}
