package client

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestHistory_RefusesAStateThatIsNotFinal(t *testing.T) {
	t.Parallel()
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) }))
	defer master.Close()
	c := newClient(t, Config{}, master.Listener.Addr().String())

	_, err := c.History(t.Context(), HistoryFilter{State: offer.Running})
	require.ErrorContains(t, err, "State is TASK_RUNNING")
	for _, state := range []offer.State{0, offer.Failed} {
		_, err = c.History(t.Context(), HistoryFilter{State: state})
		require.NoError(t, err)
	}
}
