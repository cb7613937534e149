package chronos

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/web"
)

func TestSlack_EscapesMarkupAndReadsRetryAfter(t *testing.T) {
	texts := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct{ Text string }
		_ = json.NewDecoder(r.Body).Decode(&body)
		texts <- body.Text
		w.Header().Set("Retry-After", "120")
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer server.Close()

	err := Slack{URL: server.URL}.Notify(t.Context(), Notice{Subject: "a & b", Message: "<!channel>"})
	require.Equal(t, "a &amp; b: &lt;!channel&gt;", <-texts)
	var asked interface{ RetryAfter() time.Duration }
	require.ErrorAs(t, err, &asked)
	require.Equal(t, 2*time.Minute, asked.RetryAfter())
}

func TestSlack_ErrorsLackTheCredential(t *testing.T) {
	refuses := httptest.NewServer(http.NotFoundHandler())
	defer refuses.Close()
	hangsUp := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer hangsUp.Close()
	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	defer untrusted.Close()

	for url, retried := range map[string]bool{refuses.URL: false, hangsUp.URL: true, untrusted.URL: false, refuses.URL + "/\n": false} {
		err := Slack{URL: url + "/private?key=private"}.Notify(t.Context(), Notice{})
		require.Error(t, err)
		require.NotContains(t, err.Error(), "private")
		require.Equal(t, retried, errors.As(err, new(*temporaryError)), err)
	}
}

// Every URL leads to the test's server, which sees from a request's form whether it acts as the proxy.
func TestSlack_Proxy(t *testing.T) {
	requests := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { requests <- r.RequestURI }))
	defer server.Close()
	post := func(host string, proxy web.Proxy) error {
		return Slack{URL: strings.Replace(server.URL, "127.0.0.1", host, 1) + "/hook", Proxy: proxy}.Notify(t.Context(), Notice{})
	}
	const host = "LOCALHOST" // only in lower case does it bypass a proxy

	require.NoError(t, post(host, web.Proxy{HTTP: server.URL}))
	require.Contains(t, <-requests, "http://"+host)
	require.NoError(t, post(host, web.Proxy{HTTP: server.URL, NoProxy: "localhost"}))
	require.Equal(t, "/hook", <-requests)

	require.ErrorContains(t, post("0.0.0.0", web.Proxy{HTTP: server.URL}), "is not an allowed webhook address")
	require.ErrorContains(t, post(host, web.Proxy{HTTP: "http://"}), "Proxy.HTTP is not a proxy's URL")
	require.Empty(t, requests)
}
