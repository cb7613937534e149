//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestABurstOfJobsIsTimedAndJobsAtRestAreWeighed(t *testing.T) {
	testenv.Integration(t)
	f := figures(t, "chronos/burst", "-slaves", "2", "-jobs", "10", "-rest", "1000", "-time", "200ms")
	for _, key := range []string{"started_s", "bytes_per_job", "process_cpu_percent"} {
		require.Positive(t, f[key], key)
	}
}
