package launcher_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/base/doubt"
)

// A client must not send a retry or a signal again if the first may have arrived.
func TestHandler_AnnouncesDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, err := launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(t, err)
		retry := func() *httptest.ResponseRecorder {
			r := httptest.NewRequest(http.MethodPost, "http://localhost/v1/jobs/a/retry", nil)
			r.RemoteAddr = "127.0.0.1:1"
			w := httptest.NewRecorder()
			l.Handler().ServeHTTP(w, r)
			return w
		}

		timedOut := retry()
		assert.Equal(t, http.StatusGatewayTimeout, timedOut.Code)
		assert.Contains(t, timedOut.Body.String(), "carried out")
		assert.NotEmpty(t, timedOut.Header().Get(doubt.Header))

		waiting := make(chan *httptest.ResponseRecorder)
		go func() { waiting <- retry() }()
		synctest.Wait()
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_ = l.Run(ended, framework.Config{Name: "jobs", Masters: []string{"127.0.0.1:1"}})
		interrupted := <-waiting
		assert.Equal(t, http.StatusServiceUnavailable, interrupted.Code)
		assert.Contains(t, interrupted.Body.String(), "the outcome is unknown")
		assert.NotEmpty(t, interrupted.Header().Get(doubt.Header))

		tooLate := retry()
		assert.Equal(t, http.StatusServiceUnavailable, tooLate.Code)
		assert.Empty(t, tooLate.Header().Get(doubt.Header), "it may be repeated on another instance")
	})
}
