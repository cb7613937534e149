//go:build integration && linux

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestEverythingSettlesAfterEachEvent(t *testing.T) {
	testenv.Integration(t)
	f := figures(t, "cluster/everything", "-slaves", "20", "-instances", "1", "-rack", "2", "-ping", "500ms", "-limit", "2m", "-restart")
	require.Positive(t, f["election_cpu_s"])
	require.Positive(t, f["restart_s"])
	require.GreaterOrEqual(t, f["restart_dials_per_slave"], 0.9, "every slave but the lost ones dials the leader")
	require.Positive(t, f["restart_slaves_cpu_percent"])
	require.Positive(t, f["longest_step_ms"])
}
