package work

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRunOutcome_CleanExitAfterMaxTimeFails(t *testing.T) {
	j := &runJob{flags: &runFlags{maxTime: time.Minute}, members: make([]runMember, 1)}
	require.NoError(t, j.outcome())
	j.members[0].late = true
	require.EqualError(t, j.outcome(), "killed after --max-time 1m0s")
}
