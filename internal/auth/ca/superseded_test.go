package ca

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/silence"
)

// A distantMaster says that its caller is superseded, after round trips for TCP, TLS and the request.
type distantMaster struct{ roundTrip time.Duration }

func (m distantMaster) RoundTrip(r *http.Request) (*http.Response, error) {
	for range 3 {
		if !retry.Sleep(r.Context(), m.roundTrip) {
			return nil, r.Context().Err()
		}
		silence.Progress(r.Context())
	}
	answer := httptest.NewRecorder()
	err := json.NewEncoder(answer).Encode(Trust{CallerSuperseded: true})
	return answer.Result(), err
}

func TestSuperseded_OnlySilenceEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ask := func(roundTrip time.Duration) error {
			client := Client{&http.Client{Transport: distantMaster{roundTrip}}}
			return client.objectionOf(t.Context(), "127.0.0.1:5050")
		}
		require.ErrorIs(t, ask(supersededWait-time.Second), errSuperseded)
		require.NoError(t, ask(supersededWait+time.Second))
	})
}
