//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestFileCopiesBenchmark(t *testing.T) {
	testenv.Integration(t)
	got := figures(t, "jobs/copies", "-mib", "1", "-large-mib", "2", "-small", "5", "-rounds", "1")
	for _, key := range []string{"upload_ratio", "download_ratio", "small_ratio", "commit_ratio"} {
		require.Positive(t, got[key], key)
	}
}
