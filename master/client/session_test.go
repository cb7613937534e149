package client_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/master/client"
)

// A stopping slave, or a proxy in front of one, may accept a connection and close it without an
// answer. The client must notice that, and not wait for its timeout.
func TestAttach_ConnectionClosedWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = r.Body.Read(make([]byte, 1<<10)) // after the request's first frame, the client writes nothing
		conn, _, err := http.NewResponseController(w).Hijack()
		if assert.NoError(t, err) {
			_ = conn.Close()
		}
	}))
	defer server.Close()
	address := server.Listener.Addr().String()
	c, err := client.New(client.Config{Masters: []string{address}})
	require.NoError(t, err)
	defer c.Close()

	_, err = c.Attach(t.Context(), client.Task{ID: "a", SlaveAddress: address}, isolation.AttachSpec{})
	require.Error(t, err)
	require.NotContains(t, err.Error(), "did not answer within")
}
