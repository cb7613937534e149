package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Package master tests what the setting does, on a clock that can skip the minutes that it takes.
func TestMaster_FairShareHalfLifeFlag(t *testing.T) {
	f := &masterNodeFlags{}
	cmd := f.command()
	require.Zero(t, f.settings().FairShareHalfLife)
	require.NoError(t, cmd.ParseFlags([]string{"--work-dir", t.TempDir(), "--fair-share-half-life", "24h"}))
	require.Equal(t, 24*time.Hour, f.settings().FairShareHalfLife)
	require.NoError(t, cmd.ParseFlags([]string{"--fair-share-half-life", "-1h"}))
	require.ErrorContains(t, f.check(), "--fair-share-half-life")
}
