package sandboxfiles

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func followWaiting(ctx context.Context, s *Reader, at, wait string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	query := url.Values{"path": {stdoutPath}, "at": {at}, "wait": {wait}}
	s.ServeFollow(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/files/follow?"+query.Encode(), nil))
	return w
}

func TestServeFollow_Waits(t *testing.T) {
	const event, wait = 2 * time.Second, 10 * time.Second
	write := func(file, text string) error { return os.WriteFile(file, []byte(text), 0o644) }
	for name, c := range map[string]struct {
		happens func(file string, leave func()) error
		status  int
		body    string
		took    time.Duration
	}{
		"Silence":   {func(string, func()) error { return nil }, http.StatusOK, "", wait},
		"Output":    {func(file string, _ func()) error { return write(file, "oldnew") }, http.StatusOK, "new", event},
		"Truncated": {func(file string, _ func()) error { return write(file, "x") }, http.StatusOK, "x", event},
		"Deleted":   {func(file string, _ func()) error { return os.Remove(file) }, http.StatusNotFound, "", event},
		"Left":      {func(_ string, leave func()) error { leave(); return nil }, http.StatusOK, "", event},
		"Rotated": {func(file string, _ func()) error {
			if err := os.Rename(file, file+".1"); err != nil {
				return err
			}
			return write(file, "new")
		}, http.StatusOK, "new", event},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, sandbox := followed(t)
				file := filepath.Join(sandbox, "stdout")
				require.NoError(t, write(file, "old"))
				began := time.Now()
				first := followWaiting(t.Context(), s, "", wait.String())
				require.Equal(t, "old", first.Body.String())
				require.Zero(t, time.Since(began), "output that is there comes at once")

				ctx, leave := context.WithCancel(t.Context())
				defer leave()
				time.AfterFunc(event-lookEvery/2, func() { assert.NoError(t, c.happens(file, leave)) })
				w := followWaiting(ctx, s, first.Header().Get(nextHeader), wait.String())
				require.Equal(t, c.status, w.Code)
				require.InDelta(t, c.took, time.Since(began), float64(lookEvery))
				if c.status == http.StatusOK {
					require.Equal(t, c.body, w.Body.String())
				}
			})
		})
	}
}

func TestServeFollow_RefusesABadWait(t *testing.T) {
	s, _ := followed(t)
	for _, wait := range []string{"10", "-1s", "31s"} {
		w := followWaiting(t.Context(), s, "", wait)
		require.Equal(t, http.StatusBadRequest, w.Code, wait)
		require.Contains(t, w.Body.String(), "allowed: a duration from 0s to 30s")
	}
}
