package work

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/master/client"
)

func TestSubmitAgain_GoesOnIfTheJobIsAlreadyForgotten(t *testing.T) {
	forgetWith := func(answer error) error {
		jobs := jobclient.New(func(_ context.Context, method, _ string, _, out any) error {
			if method == http.MethodDelete {
				return answer
			}
			return json.Unmarshal([]byte(`{"id": "a", "state": "succeeded"}`), out)
		})
		flags := &submitFlags{again: true}
		flags.id = "a"
		return flags.forgetEarlier(t.Context(), jobs, job.Submission{})
	}

	require.NoError(t, forgetWith(client.ErrNotFound), "a repeat after a lost answer finds nothing")
	require.ErrorIs(t, forgetWith(client.ErrNoLeader), client.ErrNoLeader)
}

// withRememberedID plays a launcher that has only the hash of the ID "a", and lists another job by that name.
func withRememberedID(forgotten *[]string) *jobclient.Client {
	return jobclient.New(func(_ context.Context, method, path string, _, out any) error {
		switch {
		case method == http.MethodDelete:
			*forgotten = append(*forgotten, path)
			return nil
		case path == "/v1/jobs/a":
			return &client.Error{Status: http.StatusGone}
		}
		return json.Unmarshal([]byte(`{"id": "other", "jobs": [{"id": "other"}]}`), out)
	})
}

func TestForget_FreesAnIDWithoutARecord(t *testing.T) {
	var forgotten []string
	jobs := withRememberedID(&forgotten)
	flags := &submitFlags{again: true}
	flags.id = "a"
	require.NoError(t, flags.forgetEarlier(t.Context(), jobs, job.Submission{}))

	cmd := new(cobra.Command)
	cmd.SetContext(t.Context())
	cmd.SetOut(io.Discard)
	require.NoError(t, forgetBatchJobs(cmd, jobs, []string{"a"}))
	require.Equal(t, []string{"/v1/jobs/a", "/v1/jobs/a"}, forgotten)

	named, err := findBatchJob(t.Context(), jobs, "a")
	require.NoError(t, err)
	require.Equal(t, "other", named.ID, "other commands still find a job by its name")
}
