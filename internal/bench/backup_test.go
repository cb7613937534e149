//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestBackup_Runs(t *testing.T) {
	testenv.Integration(t)
	got := figures(t, "backup/full", "-mib", "4", "-files", "2", "-callers", "2", "-rounds", "1")
	require.Positive(t, got["p99_ratio"])
	require.Contains(t, got, "recopied")
	require.Zero(t, got["recopied"])
}
