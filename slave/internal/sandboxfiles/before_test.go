package sandboxfiles

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/jobvars"
)

// Reading backwards yields every byte once, in whole lines, wherever the files were cut.
func TestServeBefore(t *testing.T) {
	t.Parallel()
	s, sandbox := followed(t)
	whole := strings.Repeat("a line of the log\n", 3*maxRead/18)
	for name, part := range map[string]string{"stdout.2": whole[:7], "stdout.1": whole[7 : len(whole)-5], "stdout": whole[len(whole)-5:]} {
		require.NoError(t, os.WriteFile(filepath.Join(sandbox, name), []byte(part), 0o644))
	}
	before := func(at string) *httptest.ResponseRecorder {
		query := url.Values{"path": {"/frameworks/f-1/tasks/" + filepath.Base(sandbox) + "/stdout"}, "before": {at}}
		w := httptest.NewRecorder()
		s.ServeFollow(w, httptest.NewRequest(http.MethodGet, "/files/follow?"+query.Encode(), nil))
		return w
	}

	got, last := "", ""
	for at := ""; at != "" || got == ""; {
		w := before(at)
		require.Equal(t, http.StatusOK, w.Code)
		require.True(t, strings.HasPrefix(w.Body.String(), "a line"))
		require.Empty(t, w.Header().Get(lostHeader))
		got = w.Body.String() + got
		last, at = at, w.Header().Get(startHeader)
	}
	require.True(t, got == whole, "%d of %d bytes", len(got), len(whole))

	require.NoError(t, os.WriteFile(filepath.Join(sandbox, "stdout"+jobvars.LostSuffix), nil, 0o644))
	require.Equal(t, "true", before(last).Header().Get(lostHeader))
	require.Equal(t, "true", before("discarded:5").Header().Get(lostHeader))
	require.Equal(t, http.StatusBadRequest, before("5").Code)
}
