package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFuncBenchmark(t *testing.T) {
	got := figures(t, "e2e/func", "-calls", "200", "-callers", "20", "-processes", "2", "-singles", "3", "-rounds", "1")
	for _, key := range []string{"calls_per_s", "ratio", "p50_ms"} {
		require.Positive(t, got[key], key)
	}
}
