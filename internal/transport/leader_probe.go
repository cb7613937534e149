package transport

import (
	"context"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
)

// lookEvery is how often it is checked whether a leader is silent. Two checks are longer than the
// default time between pings, and leave time to find a new leader before it gives up on the slave.
const lookEvery = 3 * time.Second

// askEvery is how many silent checks pass between two questions to the detector.
const askEvery = 4

// Successor returns the master that leads in place of the leader at the other end of conn, as soon as the detector tells of one, or its error. Whoever
// should tell it may hang, too: while the leader is silent, the detector is asked anew. To be silent is no reason to be left.
func Successor(ctx context.Context, d election.Detector, leader election.Peer, conn *Conn) (election.Peer, error) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		look := time.NewTicker(lookEvery)
		defer look.Stop()
		heard, silent := conn.frames.Load(), 0
		for {
			select {
			case <-look.C:
			case <-ctx.Done():
				return
			}
			before := heard
			if heard = conn.frames.Load(); heard != before {
				silent = 0
			} else if silent++; silent%askEvery == 2 {
				_, _ = d.Detect(ctx, election.Peer{}) // what it finds out, it tells below
			}
		}
	})
	return d.Detect(ctx, leader)
}
