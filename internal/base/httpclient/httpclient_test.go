package httpclient_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/httpclient"
)

func TestNew_Defaults(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Encodings", r.Header.Get("Accept-Encoding"))
		if r.URL.Path == "/large" {
			w.Header().Set("Padding", strings.Repeat("x", 100<<10))
		}
		http.Redirect(w, r, "/elsewhere", http.StatusFound)
	}))
	defer server.Close()
	client := httpclient.New(httpclient.Options{})

	resp, err := client.Get(server.URL)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusFound, resp.StatusCode)
	require.Empty(t, resp.Header.Get("Encodings"))
	require.True(t, resp.Close, "the connection is not kept")

	_, err = client.Get(server.URL + "/large")
	require.ErrorContains(t, err, "headers exceeded")
}
