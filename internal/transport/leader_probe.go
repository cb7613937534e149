package transport

import (
	"context"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
)

// lookEvery is how often it is looked whether a leader is silent. Two looks are longer than masters say nothing to a slave or framework, unless they are
// told to be quiet for longer.
const lookEvery = 10 * time.Second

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
		}
	})
	return d.Detect(ctx, leader)
}
