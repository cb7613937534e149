package slave

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

func TestUpdatesThatNobodyAcknowledgesShowInTheFigures(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	m.noAck = true
	s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network})
	<-s.Ready()
	ask := func() string {
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		require.Equal(t, http.StatusOK, w.Code)
		return w.Body.String()
	}
	require.Contains(t, ask(), "\nmeros_slave_updates_waiting 0\n")
	m.send(launch(command("t-1", "true")))
	m.state("t-1", offer.Running)
	testenv.Eventually(t, "it ends", func() bool { return s.Stats().Ended == 1 })
	require.Contains(t, ask(), "\nmeros_slave_updates_waiting 1\n")
	s.stop()
	after := ask() // what it has done is still known, and what there was is not
	require.Contains(t, after, "\nmeros_slave_registered 0\n")
	require.Contains(t, after, "\nmeros_slave_containers_ended_total 1\n")
	require.NotContains(t, after, "meros_slave_updates_waiting")
}
