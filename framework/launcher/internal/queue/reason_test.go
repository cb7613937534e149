package queue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
)

func TestFailureReason_OutputsWereNotStored(t *testing.T) {
	for _, data := range []string{"", `{"meros_logs": "x"}`} {
		j := &record{run: &run{ends: []end{{State: offer.Failed.String(), Reason: offer.ReasonCommandExecutorFailed.String(),
			Exit: &offer.Exit{}, Data: []byte(data)}}}}
		require.Equal(t, job.ReasonOutput, j.failureReason())
		require.Empty(t, j.advice(job.ReasonOutput))
	}
}
