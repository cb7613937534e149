package chronos

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/base/doubt"
)

// Released clients decide by the status and these words whether they may repeat a request.
func TestDoubt_KeepsItsStatusAndWords(t *testing.T) {
	for _, path := range []string{"/v1/scheduler/job/a", "/scheduler/job/a"} { // JSON, and text
		r := httptest.NewRequest(http.MethodPut, path, nil)
		timedOut := new(Chronos).wait(r, func(func(error)) {})
		for words, err := range map[string]error{"carried out": leaderChanged(), "the outcome is unknown": timedOut} {
			w := httptest.NewRecorder()
			refuse(w, r, err)
			assert.Equal(t, http.StatusGatewayTimeout, w.Code, err)
			assert.Contains(t, w.Body.String(), words)
			assert.NotEmpty(t, w.Header().Get(doubt.Header), err)
		}
	}
}
