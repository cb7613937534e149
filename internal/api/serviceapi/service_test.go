package serviceapi_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/serviceapi"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/master/client"
)

// connect returns the service x of a master whose node answers for it with serve.
func connect(t *testing.T, token string, registered serviceapi.Address, serve http.HandlerFunc) serviceapi.Service {
	routes := http.NewServeMux()
	routes.HandleFunc("/service/x/", serve)
	routes.HandleFunc("/access/services/x", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(registered) })
	master := httptest.NewServer(routes)
	t.Cleanup(master.Close)
	c, err := client.New(client.Config{Masters: []string{master.URL}, Token: token})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return serviceOf(c)
}

func serviceOf(c *client.Client) serviceapi.Service {
	return serviceapi.Service{Masters: c, Name: "x", NewError: func(status int, body []byte) error { return fmt.Errorf("%d %s", status, body) }}
}

func refuse(status int, message string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, fmt.Sprintf(`{"message":%q}`, message), status)
	}
}

func inDoubt(answer http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(doubt.Header, "true")
		answer(w, r)
	}
}

func TestDo_RepeatsOnlyWhatIsSafe(t *testing.T) {
	const success, unknown = "<nil>", "504.*the outcome is unknown"
	for name, c := range map[string]struct {
		first            http.HandlerFunc
		once, repeatable string
	}{
		"no leader":  {refuse(503, "no leader is known"), success, success},
		"deposed":    {refuse(503, "The request may have been carried out."), unknown, success},
		"reworded":   {inDoubt(refuse(503, "in other words")), unknown, success},
		"relay":      {refuse(502, "does not answer"), unknown, success},
		"died":       {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, unknown, success},
		"cut body":   {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "9") }, unknown, success},
		"full store": {refuse(503, "store: the store is full"), "503", "503"},
		"full by its code": {func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, `{"message":"in other words","reason":"REASON_LIMIT_REACHED"}`, http.StatusServiceUnavailable)
		}, "503", "503"},
	} {
		for once, want := range map[bool]string{true: c.once, false: c.repeatable} {
			var requests atomic.Int32
			s := connect(t, "", serviceapi.Address{}, func(w http.ResponseWriter, r *http.Request) {
				if requests.Add(1) == 1 {
					c.first(w, r)
				}
			})
			_, err := s.Do(t.Context(), serviceapi.Request{Method: "PUT", Path: "/", Once: once})
			assert.Regexp(t, want, fmt.Sprint(err), name)
			assert.Equal(t, want == success, requests.Load() == 2, name)
		}
	}
}

func TestDo_RepeatedDeletionSucceeds(t *testing.T) {
	var deleted atomic.Bool
	s := connect(t, "", serviceapi.Address{}, func(w http.ResponseWriter, r *http.Request) {
		if !deleted.Swap(true) {
			panic(http.ErrAbortHandler)
		}
		refuse(404, "no such app")(w, r)
	})
	_, err := s.Do(t.Context(), serviceapi.Request{Method: "DELETE", Path: "/"})
	require.NoError(t, err)
	_, err = s.Do(t.Context(), serviceapi.Request{Method: "DELETE", Path: "/"})
	require.ErrorIs(t, err, client.ErrNotFound)
}

func TestDo_FindsAnotherNodeAndGuardsTheToken(t *testing.T) {
	var reached atomic.Bool
	worker := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { reached.Store(r.URL.Path == "/service/x/apps") }))
	defer worker.Close()
	failed := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(hosted.FailedHeader, "true")
		w.WriteHeader(503)
	}

	for _, node := range []http.HandlerFunc{http.NotFound, failed} {
		for _, c := range []struct {
			token          string
			verified, sent bool
		}{{"", false, true}, {"secret", true, true}, {"secret", false, false}} {
			s := connect(t, c.token, serviceapi.Address{URL: worker.URL + "/service/x", Verified: c.verified}, node)
			_, err := s.Do(t.Context(), serviceapi.Request{Method: "GET", Path: "/apps"})
			assert.Equal(t, c.sent, err == nil, "%v: %v", c, err)
			assert.Equal(t, c.sent, reached.Swap(false), "%v", c)
		}
	}
}

func TestDo_GuardsTheTokenAfterAFailedHandshake(t *testing.T) {
	impostor := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		assert.Empty(t, r.Header.Get("Authorization"))
	}))
	defer impostor.Close()
	master := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(serviceapi.Address{URL: impostor.URL})
	}))
	defer master.Close()

	var refused atomic.Bool
	secure := master.Client().Transport.(*http.Transport).TLSClientConfig
	secure.VerifyConnection = func(tls.ConnectionState) error {
		if refused.Swap(true) {
			return nil
		}
		return &client.SecurityError{Problem: client.WrongRole, Err: assert.AnError}
	}
	c, err := client.New(client.Config{Masters: []string{master.URL}, TLS: secure, Token: "secret"})
	require.NoError(t, err)
	defer c.Close()

	_, err = serviceOf(c).Do(t.Context(), serviceapi.Request{Method: "GET", Path: "/apps"})
	require.ErrorAs(t, err, new(*client.SecurityError))
}

func TestDo_NothingIsInDoubtBeforeALeaderIsFound(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	hung := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	}))
	defer hung.Close()
	c, err := client.New(client.Config{Masters: []string{hung.URL}})
	require.NoError(t, err)
	defer c.Close()

	_, err = serviceOf(c).Do(ctx, serviceapi.Request{Method: "PUT", Path: "/"})
	require.Regexp(t, "^503", err.Error())
}
