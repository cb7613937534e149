package work

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
)

func TestBatchChange_WarnsThatRunningMembersKeepTheirLimit(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	warnings := func(members job.State, flag string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(job.Job{ID: "a", Children: map[job.State]int{members: 2}})
		}))
		defer server.Close()
		var messages strings.Builder
		cmd := newBatchChange()
		cmd.SetArgs([]string{"a", flag, "--master", server.URL, "--launcher", server.URL})
		cmd.SetOut(io.Discard)
		cmd.SetErr(&messages)
		require.NoError(t, cmd.ExecuteContext(t.Context()))
		return messages.String()
	}
	require.Contains(t, warnings(job.Running, "--max-time=1h"), "job a: running members (2) keep their old time limit")
	require.Empty(t, warnings(job.Running, "--priority=1"))
	require.Empty(t, warnings(job.Waiting, "--max-time=1h"))
}
