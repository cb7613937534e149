package work

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/serviceapi"
	"github.com/meros-project/meros/master/client"
)

// Commands that wait, such as jobs run --wait and apply, outlast the instance that they found first.
func TestRestAPI_FollowsAFailover(t *testing.T) {
	t.Parallel()
	// The first instance keeps its port after its death, so that no other test gets it.
	var dead atomic.Bool
	first := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		if dead.Load() {
			panic(http.ErrAbortHandler)
		}
	}))
	defer first.Close()
	second := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode("second") }))
	defer second.Close()
	var leader atomic.Pointer[httptest.Server]
	leader.Store(first)
	routes := http.NewServeMux()
	routes.HandleFunc("/access/services/chronos", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(serviceapi.Address{URL: leader.Load().URL})
	})
	master := httptest.NewServer(routes)
	defer master.Close()
	c, err := client.New(client.Config{Masters: []string{master.URL}})
	require.NoError(t, err)
	defer c.Close()

	ctx, s := t.Context(), &restSession{master: c}
	found, err := s.connect(ctx, chronosName, chronosName, "")
	require.NoError(t, err)
	given, err := s.connect(ctx, chronosName, chronosName, first.URL)
	require.NoError(t, err)
	require.NoError(t, found.do(ctx, http.MethodGet, "/", nil, nil))
	dead.Store(true)
	require.Error(t, found.do(ctx, http.MethodGet, "/", nil, nil), "no other instance leads yet")
	leader.Store(second)
	require.Error(t, found.do(ctx, http.MethodPut, "/", nil, nil), "a change is not repeated")
	require.Error(t, given.do(ctx, http.MethodGet, "/", nil, nil), "the user has chosen that address")
	var name string
	require.NoError(t, found.do(ctx, http.MethodGet, "/", nil, &name))
	require.Equal(t, "second", name)
}

func TestRestAPI_TellsADisconnectedFrameworkFromNone(t *testing.T) {
	t.Parallel()
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/frameworks") {
			http.NotFound(w, r)
			return
		}
		_, _ = io.WriteString(w, `{"frameworks": [{"id": "f-1", "name": "marathon", "connected": false}]}`)
	}))
	defer master.Close()
	c, err := client.New(client.Config{Masters: []string{master.URL}})
	require.NoError(t, err)
	defer c.Close()

	s := &restSession{master: c}
	_, err = s.connect(t.Context(), marathonName, marathonName, "")
	require.ErrorContains(t, err, "framework marathon is not connected to the leading master")
	_, err = s.connect(t.Context(), chronosName, chronosName, "")
	require.ErrorContains(t, err, "no framework chronos is running")
}

func TestRestAPI_NamesAFrameworkThatHangs(t *testing.T) {
	t.Parallel()
	hung := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer hung.Close()
	master, err := client.New(client.Config{Masters: []string{hung.URL}, Timeout: 200 * time.Millisecond})
	require.NoError(t, err)
	defer master.Close()
	c, err := master.Service(hung.URL)
	require.NoError(t, err)
	defer c.Close()

	api := &restAPI{client: c, name: marathonName, successor: func(context.Context) *client.Client { return nil }}
	require.ErrorContains(t, api.do(t.Context(), http.MethodGet, "/v2/apps", nil, nil), "framework marathon")
}
