//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestBatchSlurm_ReportsItsFigures(t *testing.T) {
	testenv.Root(t)
	f := figures(t, "batch/slurm", "-calls", "3", "-rounds", "1", "-jobs", "10")
	for _, key := range []string{"squeue_ms", "sbatch_ms", "slurm_sbatch_ms", "sbatch_vs_slurm"} {
		require.Positive(t, f[key], key)
	}
}
