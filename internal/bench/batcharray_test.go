//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestBatchArray_ReportsItsFigures(t *testing.T) {
	testenv.Integration(t)
	f := figures(t, "batch/array", "-members", "2000", "-tasks", "4", "-parallel", "2", "-rounds", "1", "-ended", "20", "-slaves", "2")
	for _, key := range []string{"submit_ms", "members_per_s", "ratio", "find_ms"} {
		require.Positive(t, f[key], key)
	}
}
