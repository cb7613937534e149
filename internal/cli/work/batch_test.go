package work

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/master/client"
)

func TestForget_ATenantMayLeaveOutItsPrefix(t *testing.T) {
	t.Parallel()
	const job = `{"id":"ta-refill","name":"ta-fill"}`
	var forgotten []string
	jobs := jobclient.New(func(_ context.Context, method, target string, _, out any) error {
		switch id := path.Base(target); {
		case method == http.MethodDelete:
			forgotten = append(forgotten, id)
			return nil
		case strings.Contains(target, "?"):
			return json.Unmarshal([]byte(`{"jobs":[`+job+`]}`), out)
		case strings.TrimPrefix(id, "ta-") == "refill":
			return json.Unmarshal([]byte(job), out)
		}
		return client.ErrNotFound
	})
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetIn(strings.NewReader(""))
	cmd.SetOut(io.Discard)
	require.ErrorContains(t, forgetBatchJobs(cmd, jobs, []string{"fill"}), `"fill" only abbreviates ta-refill`)
	require.Empty(t, forgotten)
	require.NoError(t, forgetBatchJobs(cmd, jobs, []string{"refill"}))
	require.Equal(t, []string{"ta-refill"}, forgotten)
}

func TestBatchNote_SaysWhyAWorkflowFailed(t *testing.T) {
	j := &job.Job{State: job.Failed, Error: "no signal came in time", Children: map[job.State]int{job.Succeeded: 2}}
	require.Equal(t, j.Error, batchNote(j), "a list does not name the function")
	j.Array = &job.Array{Last: 1}
	require.Equal(t, "2/2 succeeded", batchNote(j))
}

func TestBatchWait_AnExpiredJobHasNotFailed(t *testing.T) {
	for answers := range 2 { // it expires before the wait, or during it
		jobs := jobclient.New(func(_ context.Context, _, target string, _, out any) error {
			if strings.HasPrefix(target, "/v1/jobs?") {
				return nil
			}
			answers--
			if answers < 0 {
				return client.ErrNotFound
			}
			return json.Unmarshal([]byte(`{"id":"a","state":"running"}`), out)
		})
		var notices strings.Builder
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetErr(&notices)
		require.Equal(t, exitUnknown, (&resolver{cmd: cmd}).waitForBatchJobs(jobs, []string{"a"}))
		require.Contains(t, notices.String(), "the outcome is unknown")
	}
}
