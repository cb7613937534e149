//go:build integration && !race

package main

import (
	"errors"
	"log/slog"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The budgets are 5 % above what a task of e2e/launch costs its framework, the masters and its slave
// together. The test counts the whole process, so it is not parallel. A busy machine makes smaller batches,
// so the cheapest run counts. The race detector would defeat the pools of buffers.
func TestLaunch_Cost(t *testing.T) {
	const maxAllocations, maxBytes = 92, 16_400
	const tasks = 20_000

	testenv.Integration(t)
	if testing.CoverMode() != "" {
		t.Skip("coverage counters change what is inlined, and so what is allocated")
	}

	o := launchOptions{tasks: tasks, slaves: 2, parallel: 1000}
	for range 3 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := o.once(t.Context(), network{}, slog.New(slog.DiscardHandler))
		runtime.ReadMemStats(&after)
		if errors.Is(err, errElection) {
			continue
		}
		require.NoError(t, err)

		allocations, bytes := (after.Mallocs-before.Mallocs)/tasks, (after.TotalAlloc-before.TotalAlloc)/tasks
		t.Logf("%d allocations of %d bytes", allocations, bytes)
		if allocations <= maxAllocations && bytes <= maxBytes {
			return
		}
	}
	t.Errorf("each run costs more than %d allocations or %d bytes for a task", maxAllocations, maxBytes)
}
