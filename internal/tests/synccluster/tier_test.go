package synccluster

import (
	"cmp"
	"flag"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seedCount = flag.Int("seeds", 0, "how many seeds; by default 1, or 12 with the tag integration")
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestRealShellsKeepTheirPromisesUnderFaults(t *testing.T) { forSeeds(t, runSeed) }

// forSeeds runs a test in a bubble for each seed.
func forSeeds(t *testing.T, run func(*testing.T, uint64)) {
	count := 1
	if testenv.Thorough(t) {
		count = 12
	}
	for i := range cmp.Or(*seedCount, count) {
		seed := *firstSeed + uint64(i)
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { run(t, seed) })
		})
	}
}

func runSeed(t *testing.T, seed uint64) {
	c := newCluster(t, seed)
	began := time.Now()
	for time.Since(began) < 2*time.Minute {
		time.Sleep(c.between(0, 8*time.Second))
		c.strike()
	}
	c.heal()
	calm := time.Now()
	c.requireRecovery()
	c.await("after trouble", time.Hour, func() string {
		for _, p := range c.frameworks {
			if why := p.unfinished(); why != "" {
				return why
			}
		}
		return ""
	})
	settled := time.Since(calm)
	c.await("one leader", time.Minute, c.divided)
	c.verdict()
	c.teardown()
	t.Logf("%d faults, %d reigns, %d tasks started for %d jobs, settled %v after the last fault", c.faults, len(c.reigns), len(c.starts),
		jobs*frameworks, settled.Round(time.Second))
}

// verdict is what must hold when all is quiet.
func (c *cluster) verdict() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, n := range c.starts {
		require.Equal(c.t, 1, n, "task %s was started %d times", id, n)
	}
	for _, p := range c.frameworks {
		p.mu.Lock()
		require.Len(c.t, p.done, jobs)
		for job, n := range p.done {
			require.Equal(c.t, 1, n, "%s", job)
		}
		for id, state := range p.states {
			if state == offer.Finished {
				require.Equal(c.t, 1, c.starts[id], "%s is said to have finished", id)
			}
		}
		p.mu.Unlock()
	}
	for i, r := range c.runners {
		require.Empty(c.t, r.Running(), "on %s", c.slaves[i].name)
	}
}

// teardown ends everything; the bubble fails the test if a goroutine is left.
func (c *cluster) teardown() {
	for i, p := range c.frameworks {
		require.NoError(c.t, p.session.Teardown())
		require.NoError(c.t, <-c.fprocs[i].Done)
	}
	for _, p := range c.slaves {
		p.stop(c.t)
	}
	c.StopAll()
	synctest.Wait()
	require.Zero(c.t, c.network.Connections())
}
