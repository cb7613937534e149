//go:build integration

package aging

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/runclock"
)

var (
	rounds = flag.Int("rounds", 2, "how often everything is made and removed, before a change of masters and again after it")
	logs   = flag.Bool("logs", false, "print the nodes' logs and the operator's commands")
)

const (
	// The test passes these caps, unless the room is used again.
	maxRevoked         = 24
	maxControllerTasks = 160 // passed only with -rounds 10 or more: a tenant's quarter must cover the unreachable slaves
	maxVersions        = 4   // Marathon keeps a deleted app for so many changes

	certLifetime = 5 * day
	// retention outlasts all that is kept for a time: 14 days, and then the master's next pruning.
	retention = 14*day + 20*time.Minute
	tolerance = 1.3
)

func TestMain(m *testing.M) {
	runclock.Speedup = 24 * time.Hour / day
	ca.MaxRevoked = maxRevoked
	// These save a third of the test's processor time.
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}

func TestOldEqualsNew(t *testing.T) {
	var fresh, old observation
	inCluster(t, "New", func(c *cluster) { fresh = c.observe() })
	inCluster(t, "Old", func(c *cluster) {
		c.age("early")
		c.liveMaster("visitor")
		c.restore()
		c.age("late") // no restart follows that would clear a table
		old = c.observe()
	})
	require.NotEmpty(t, fresh.started)
	require.NotEmpty(t, old.started)

	assert.Equal(t, fresh.started, old.started, "the tasks that start")
	assert.Empty(t, old.staleSeries, "series of removed things")
	for i, line := range operatorCommands {
		assert.Equal(t, fresh.outcomes[i], old.outcomes[i], "meros %s", line)
	}
	for _, what := range slices.Sorted(maps.Keys(fresh.costs)) {
		compareCosts(t, what, fresh.costs[what], old.costs[what])
	}
}

func inCluster(t *testing.T, name string, do func(*cluster)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { do(found(t)) })
	})
}

func (c *cluster) age(era string) {
	for round := range *rounds {
		c.round = round
		for i, live := range lives {
			live(c, fmt.Sprintf("%s%d-%d", era, round, i))
		}
		time.Sleep(3 * day)
	}
}

func compareCosts(t *testing.T, what string, fresh, old cost) {
	growth := func(part string) int { return old[part] - fresh[part] }
	parts := slices.SortedFunc(maps.Keys(old), func(a, b string) int { return growth(b) - growth(a) })
	report := fmt.Sprintf("%s: %d when new, %d when old", what, fresh.total(), old.total())
	for _, part := range parts[:min(len(parts), 20)] {
		if part != "" && growth(part) > 0 {
			report += fmt.Sprintf("\n%8d %8d  %s", fresh[part], old[part], part)
		}
	}
	t.Log(report)
	assert.Positive(t, fresh.total(), what)
	assert.LessOrEqual(t, float64(old.total()), tolerance*float64(fresh.total()), what)
}
