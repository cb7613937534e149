package cmdutil

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/master/client"
)

func TestLearn_KeepsWorkingAddressesFirst(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"members":[{"address":"127.0.0.1:2","leader":true}]}`)
	}))
	defer server.Close()
	tunnel := server.Listener.Addr().String()
	l := masterLearner{name: "a", masters: "127.0.0.1:1," + tunnel}
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "config.yaml"))
	require.NoError(t, os.WriteFile(connection.ContextFilePath(), fmt.Appendf(nil, "contexts: {a: {master: %q}}", l.masters), 0o600))
	c, err := client.New(client.Config{Masters: []string{tunnel}})
	require.NoError(t, err)
	defer c.Close()
	l.learn(c)
	file, err := connection.LoadContexts()
	require.NoError(t, err)
	require.Equal(t, tunnel+",127.0.0.1:2,127.0.0.1:1", file.Contexts["a"]["master"])
}
