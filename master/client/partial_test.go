package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/recovery"
	"github.com/meros-project/meros/offer"
)

func TestOutput_FailsAfterCopyingAPart(t *testing.T) {
	t.Parallel()
	// The slave named "removed" is not listed, and the masters have kept the end of its output.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/health":
			w.WriteHeader(http.StatusNoContent)
		case r.URL.Path == "/history/output":
			_, _ = io.WriteString(w, `{"Data":"cmVzdAo=","Cut":true}`)
		case r.URL.Path == "/files/follow" && r.FormValue("at") == "":
			mark := strings.Split(r.FormValue("path"), "/")[4]
			w.Header().Set("Meros-"+mark, "true")
			w.Header().Set("Meros-Next", "f:2")
			_, _ = io.WriteString(w, "re")
		case r.URL.Path == "/files/follow":
			w.Header().Set("Meros-End", "true")
			_, _ = io.WriteString(w, "st\n")
		default:
			_, _ = io.WriteString(w, "{}")
		}
	}))
	defer server.Close()
	c := newClient(t, Config{}, server.URL)
	output := func(id offer.TaskID, opts OutputOptions) error {
		task := Task{ID: id, Framework: "f", Slave: "removed", State: offer.Finished}
		if id != "Cut" {
			task.Slave, task.SlaveAddress = "s-1", server.Listener.Addr().String()
		}
		var out strings.Builder
		err := c.Output(t.Context(), task, &out, opts)
		assert.Equal(t, "rest\n", out.String(), "%s: %v", id, err)
		return err
	}

	require.NoError(t, output("Whole", OutputOptions{}))
	for _, id := range []offer.TaskID{"Lost", "Gap", "Cut"} {
		assert.ErrorIs(t, output(id, OutputOptions{}), ErrOutputLost, id)
		assert.NoError(t, output(id, OutputOptions{Tail: 5}), id)
		assert.NoError(t, output(id, OutputOptions{Follow: true}), id)

		var warning error
		assert.NoError(t, output(id, OutputOptions{Warn: func(err error) { warning = err }}), id)
		assert.ErrorIs(t, warning, ErrOutputLost, id)
	}
}

func TestTasks_WaitsForTheSlavesOfANewLeader(t *testing.T) {
	t.Parallel()
	var back atomic.Bool
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case back.Load():
			_, _ = io.WriteString(w, `{"tasks":[{"id":"t","state":"TASK_RUNNING"}]}`)
		case r.Header.Get(recovery.Header) == "":
			_, _ = io.WriteString(w, "{}")
		default:
			back.Store(true)
			w.Header().Set(recovery.Header, "true")
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer leader.Close()
	c := newClient(t, Config{}, leader.URL)

	_, err := c.hasEnded(t.Context(), Task{ID: "t"})
	require.NoError(t, err)
	require.False(t, back.Load(), "a follower of output must go on reading")

	tasks, err := c.Tasks(t.Context(), TaskFilter{})
	require.NoError(t, err)
	require.Len(t, tasks, 1)
}

func TestSetWeight_RefusesABareNumber(t *testing.T) {
	t.Parallel()
	leader := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer leader.Close()
	c := newClient(t, Config{}, leader.URL)

	assert.ErrorContains(t, c.SetWeight(t.Context(), "web", 2), "resource.Units(2)")
	assert.NoError(t, c.SetWeight(t.Context(), "web", 20))
}
