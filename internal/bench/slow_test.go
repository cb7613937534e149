//go:build integration

package main

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestSlowFollowerAndBucket(t *testing.T) {
	testenv.Integration(t)
	require.Positive(t, figures(t, "slow/follower", "-time", "1s", "-rate", "500", "-round-trip", "20ms")["writes_per_s"])
	require.InDelta(t, 1, figures(t, "slow/bucket", "-files", "2", "-mib", "17", "-mbit", "1000", "-round-trip", "2ms")["sent_ratio"], 0.1)
}

func TestRepeatIfDisturbed_HidesNoLastingFault(t *testing.T) {
	outcome := func(results ...error) error {
		return repeatIfDisturbed(t.Logf, func() error {
			next := results[0]
			results = results[1:]
			return next
		})
	}
	require.NoError(t, outcome(errDisturbed, nil))
	require.ErrorIs(t, outcome(errDisturbed, errDisturbed, errDisturbed, nil), errDisturbed, "a follower that never applies")
	require.ErrorIs(t, outcome(io.EOF, nil), io.EOF, "other failures are not repeated")
}
