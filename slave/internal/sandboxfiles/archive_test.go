package sandboxfiles

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The fixture must never change. A worker was started each hour from 9 to 12, and the sandbox of its
// second run has been deleted.
func TestSandboxArchive_OpensFixture(t *testing.T) {
	s, sandbox := followed(t)
	require.NoError(t, os.CopyFS(filepath.Dir(filepath.Dir(sandbox)), os.DirFS("testdata/sandboxes")))
	for _, c := range []struct {
		ended  string
		status int
		text   string
	}{
		{"2026-03-01T09:30:00Z", http.StatusOK, "first"},
		{"2026-03-01T10:30:00Z", http.StatusNotFound, "was deleted"},
		{"2026-03-01T12:30:00+01:00", http.StatusOK, "third"},
		{"2026-03-01T12:30:00Z", http.StatusOK, "present"},
		{"yesterday", http.StatusBadRequest, "allowed: a time"},
	} {
		w := httptest.NewRecorder()
		query := url.Values{"path": {"/frameworks/f-1/executors/worker/stderr"}, "ended": {c.ended}}
		s.InSandboxOfTask(s.ServeFollow)(w, httptest.NewRequest(http.MethodGet, "/files/follow?"+query.Encode(), nil))
		require.Equal(t, c.status, w.Code, c.ended)
		require.Contains(t, w.Body.String(), c.text, c.ended)
	}
}
