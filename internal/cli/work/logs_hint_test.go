package work

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
)

// showLastLines prints nothing for a function.
func TestLogs_FailedCallGetsTheHint(t *testing.T) {
	var hint stderrHint
	require.True(t, hint.wanted(&subject{batch: job.Job{State: job.Failed, Function: "mail"}}))
	require.False(t, hint.wanted(&subject{batch: job.Job{State: job.Failed}}))
}
