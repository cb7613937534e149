package work

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestExplainJob_NamesASilentSlave(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") }))
	defer server.Close()
	c, err := client.New(client.Config{Masters: []string{server.Listener.Addr().String()}})
	require.NoError(t, err)
	defer c.Close()

	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	explain := func(state offer.State) string {
		tasks := []client.Task{{ID: "ct:1:0:once", Slave: "s-1", State: offer.Finished}, {ID: "ct:2:0:once", Slave: "s-2", State: state}}
		job := &subject{kind: kindJob, id: "once", api: &restAPI{client: c}, job: chronos.Summary{State: "1 running"}, tasks: tasks}
		why, err := (&resolver{cmd: cmd}).explainJob(job)
		require.NoError(t, err)
		return why
	}

	require.Equal(t, "no run waits for a slave: 1 running", explain(offer.Running))
	require.Equal(t, "no run waits for a slave: 1 running; task ct:2:0:once is on slave s-2, which does not answer", explain(offer.Unreachable))
}
