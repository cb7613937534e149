package work

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/kindapi"
)

func TestDelete_AdvisesOnceWhileTheCleanUpFails(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	for failure, want := range map[string]int{"no such place": 1, "": 0} {
		var reads atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			o := kindapi.Object{Kind: "archive", Name: "old"}
			if r.Method == http.MethodGet && r.URL.Path == "/v1/objects/old" && reads.Add(1) <= 4 {
				o.Deleting, o.Error = true, failure
			}
			_ = json.NewEncoder(w).Encode(o)
		}))
		t.Cleanup(server.Close)

		var progress strings.Builder
		cmd := newDelete()
		cmd.SetArgs([]string{"--" + controllerFlag, server.URL, "--yes", "archive", "old"})
		cmd.SetOut(io.Discard)
		cmd.SetErr(&progress)
		require.NoError(t, cmd.ExecuteContext(t.Context()))
		require.Equal(t, want, strings.Count(progress.String(), "`meros get archive old --json`"), progress.String())
	}
}
