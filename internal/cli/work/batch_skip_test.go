package work

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBatchSkip_Field(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	requests := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			requests <- r.URL.RequestURI()
		}
		_, _ = w.Write([]byte(`{"count":161}`))
	}))
	defer server.Close()
	run := func(line string) (string, error) {
		var out strings.Builder
		cmd := newBatch()
		cmd.SetArgs(append(strings.Fields(line), "--master", server.URL, "--launcher", server.URL))
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		err := cmd.ExecuteContext(t.Context())
		return out.String(), err
	}

	for _, line := range []string{"skip --field Cents", "skip --field= --name order", "skip a --field Cents --name order", "skip --field Cents --name a --name b"} {
		_, err := run(line + " --yes")
		require.ErrorContains(t, err, "--field needs", line)
	}
	require.Empty(t, requests)

	out, err := run("skip --field=Cents --name order --yes")
	require.NoError(t, err)
	require.Equal(t, "calls that skip the field: 161\n", out)
	require.Regexp(t, `/skip\?field=Cents&name=order$`, <-requests, "it selects steps too")
}
