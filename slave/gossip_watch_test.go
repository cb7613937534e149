package slave

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/offer"
)

type splitGossip struct {
	election.Detector
	whole atomic.Bool
}

func (g *splitGossip) SeesMaster() bool { return g.whole.Load() }

func TestWatchGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gossip splitGossip
		var leader atomic.Value
		leader.Store("")
		reports := make(chan offer.Problem, 8)
		go watchGossip(t.Context(), &gossip, func() string { return leader.Load().(string) }, func(p offer.Problem) { reports <- p })

		time.Sleep(time.Hour)
		leader.Store("m1:5050")
		time.Sleep(gossipSplitAfter / 2)
		require.Empty(t, reports, "the masters were away")

		time.Sleep(time.Hour)
		require.Len(t, reports, 1)
		require.Contains(t, (<-reports).Message, "no master in its gossip")

		gossip.whole.Store(true)
		time.Sleep(2 * gossipCheckEvery)
		require.Len(t, reports, 1)
		require.Empty(t, (<-reports).Message)
	})
}
