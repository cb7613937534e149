package work

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	jobapi "github.com/meros-project/meros/framework/launcher/job"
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
		return flags.forgetEarlier(t.Context(), jobs, jobapi.Submission{})
	}

	require.NoError(t, forgetWith(client.ErrNotFound), "a repeat after a lost answer finds nothing")
	require.ErrorIs(t, forgetWith(client.ErrNoLeader), client.ErrNoLeader)
}
