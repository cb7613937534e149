//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestControllerScale(t *testing.T) {
	testenv.Integration(t)
	got := figures(t, "controller/scale", "-objects", "20", "-few", "5", "-slaves", "2", "-idle", "100ms")
	for _, key := range []string{"ratio", "launch_p50_ms", "commits", "takeover_s"} {
		require.Positive(t, got[key], key)
	}
}
