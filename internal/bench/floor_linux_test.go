//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestFloors_ReportTheirRatios(t *testing.T) {
	testenv.Root(t)
	for name, keys := range map[string][]string{
		"slave/floor": {"vs_xargs", "vs_bubblewrap"},
		"cli/start":   {"version_vs_true", "run_vs_srun", "confined_vs_srun"},
	} {
		f := figures(t, name, "-tasks", "4", "-calls", "1", "-rounds", "1")
		for _, key := range keys {
			require.Positive(t, f[key], key)
		}
	}
}

func TestPipe_ReportsItsFigures(t *testing.T) {
	testenv.Root(t)
	f := figures(t, "cli/pipe", "-mib", "8", "-lines", "5")
	for _, key := range []string{"mib_per_s", "cat_mib_per_s", "memory_mib", "round_trip_ms"} {
		require.Positive(t, f[key], key)
	}
}

func TestStartCost_ReportsItsRatios(t *testing.T) {
	testenv.Root(t)
	f := figures(t, "slave/start-cost", "-tasks", "16", "-mounts", "100", "-rounds", "1")
	for _, key := range []string{"cpu_ms", "stdout_ratio", "mounts_ratio"} {
		require.Positive(t, f[key], key)
	}
}
