//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The multi-host test runs the other rows.
func TestStallBenchmark(t *testing.T) {
	testenv.Integration(t)
	got := figures(t, "e2e/stall", "-rows", "restart,busy", "-busy", "300ms")
	require.Positive(t, got["restart_s"])
	require.Contains(t, got, "false_alarms")
}

func TestStallBenchmark_BadFlags(t *testing.T) {
	for want, args := range map[string][]string{
		`-rows has "flood" (allowed: dead, `: {"-rows", "kill,flood"},
		`-rows has "kill"`:                   {"-rows", "kill,kill"},
		`-busy is 0s`:                        {"-busy", "0"},
	} {
		code, _, stderr := bench(t, append([]string{"e2e/stall"}, args...)...)
		require.Equal(t, 2, code)
		require.Contains(t, stderr, want)
	}
}
