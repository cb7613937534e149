//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestDeep(t *testing.T) {
	testenv.Integration(t)
	got := figures(t, "jobs/deep", "-only", "backlog", "-jobs", "200", "-cgroup", "0")
	require.Positive(t, got["takeover_s"])
	require.Positive(t, got["drain_ratio"])
}
