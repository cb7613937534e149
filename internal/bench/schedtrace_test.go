//go:build integration

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSchedTrace_File(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jobs.swf")
	require.NoError(t, os.WriteFile(file, []byte("1 0 0 9 300\n2 0 0 1000 200\n3 10 0 1000 200\n4 20 0 500 8\n5 30 0 500 8\n"), 0o600))
	f := figures(t, "sched/trace", "-trace", file, "-from", "1", "-jobs", "2", "-windows", "2", "-tenants", "2")
	require.Zero(t, f["never_started"])
	for _, key := range []string{"utilization_vs_easy", "slowdown_vs_easy", "large_wait_vs_easy", "slowdown_vs_easy_geomean"} {
		require.InDelta(t, 1, f[key], 0.1, key)
	}
}

func TestSchedBusy_Small(t *testing.T) {
	f := figures(t, "sched/busy", "-slaves", "20", "-roles", "4", "-minutes", "2")
	require.Zero(t, f["broken"])
	require.Contains(t, f, "whole_slave_wait_s")
	require.Positive(t, f["utilization"])
	require.Positive(t, f["step_max_ms"])
}

func TestSchedGPU_Generated(t *testing.T) {
	f := figures(t, "sched/gpu", "-machines", "2", "-tasks", "30", "-fill-machines", "4", "-queue-machines", "0")
	for _, key := range []string{"gpu_utilization", "wait_ls_s", "wait_be_s", "preempt_gpu_utilization", "preempt_wait_ls_s", "fill_gpus_held"} {
		require.Positive(t, f[key], key)
	}
	require.Zero(t, f["work_lost"])
}

func TestSchedGPU_HalvesServeMore(t *testing.T) {
	f := figures(t, "sched/gpu", "-queue-only", "-queue-machines", "4")
	require.Positive(t, f["asked_with_whole"])
	require.Greater(t, f["asked_with_halves"], f["asked_with_whole"])
	require.LessOrEqual(t, f["asked_with_halves"], 1.0)
}

func TestSchedPlan_Small(t *testing.T) {
	f := figures(t, "sched/plan", "-slaves", "100", "-scale", "1", "-time", "60s")
	require.Greater(t, f["cpus_in_use"], 0.9, "what ends is replaced, although plans hold slaves")
	require.Greater(t, f["distinct_cpus_in_use"], 0.9)
	require.GreaterOrEqual(t, f["planned_demands"], 2.0, "several plans stand at once")
	require.Less(t, f["planned_demands"], 50.0, "most of the 100 demands wait without one")
	require.Positive(t, f["step_p99_ms"])
	require.GreaterOrEqual(t, f["step_max_ms"], f["step_p99_ms"])
}

func TestSchedChurn_Small(t *testing.T) {
	f := figures(t, "sched/churn", "-departed", "2500", "-calls", "16")
	require.Equal(t, 2500.0, f["departed"])
	require.Positive(t, f["cost_ratio"])
}
