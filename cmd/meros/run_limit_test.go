package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRunOutcome_CleanExitAfterMaxTimeFails(t *testing.T) {
	j := &runJob{maxTime: time.Minute}
	require.NoError(t, j.outcome())
	j.late = true
	require.EqualError(t, j.outcome(), "killed after --max-time 1m0s")
}
