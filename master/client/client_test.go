package client

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNewRejectsBadConfig(t *testing.T) {
	t.Parallel()
	for want, cfg := range map[string]Config{
		"Config.Masters is empty":                     {},
		`address "host" (allowed: HOST:PORT`:          {Masters: []string{"host"}},
		`address "host:1/x" (allowed: HOST:PORT`:      {Masters: []string{"host:1/x"}},
		"a port from 0 to 65535":                      {Masters: []string{"host:99999"}},
		"allowed with these TLS settings: https://":   {Masters: []string{"http://host"}, TLS: &tls.Config{}},
		"Config.Token is malformed":                   {Masters: []string{"host:1"}, Token: "a\r\nb"},
		`Config.TLSDomain "example" needs Config.TLS`: {Masters: []string{"host:1"}, TLSDomain: "example"},
		"Config.Timeout -1s":                          {Masters: []string{"host:1"}, Timeout: -time.Second},
	} {
		_, err := New(cfg)
		require.ErrorContains(t, err, want)
	}
}

func FuzzParseEndpoint(f *testing.F) {
	f.Add("http://[::1]/cluster/")
	f.Add("host:5050")
	f.Fuzz(func(t *testing.T, text string) {
		if e, err := new(Client).parseEndpoint(text); err == nil {
			require.NotContains(t, e.host, "/")
			require.True(t, e.prefix == "" || e.prefix[0] == '/' && !strings.ContainsAny(e.prefix, "?#"), e.prefix)
		}
	})
}

func TestCreateBackup_LosesTheLeader(t *testing.T) {
	t.Parallel()
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		_, _ = io.WriteString(w, "\n")
	}))
	defer leader.Close()
	_, err := newClient(t, Config{}, leader.URL).CreateBackup(t.Context())
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	require.ErrorContains(t, err, "may be unfinished, so repeat the command")
}

func TestDoKeepsTokenAndBodyAcrossRedirect(t *testing.T) {
	t.Parallel()
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = io.WriteString(w, r.URL.RequestURI()+" "+r.Header.Get("Authorization")+" "+string(body))
	}))
	defer leader.Close()
	follower := httptest.NewServer(http.StripPrefix("/mounted", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Another host name, to which net/http would not send the token.
		http.Redirect(w, r, strings.Replace(leader.URL, "127.0.0.1", "localhost", 1)+r.URL.RequestURI(), http.StatusTemporaryRedirect)
	})))
	defer follower.Close()
	var got []byte
	require.NoError(t, newClient(t, Config{Token: "secret"}, follower.URL+"/mounted/").Do(t.Context(), "POST", "/x?y=1", 7, &got))
	require.Equal(t, "/x?y=1 Bearer secret 7", string(got))
}

func TestDoRefusesRedirectToPlainText(t *testing.T) {
	t.Parallel()
	var reached atomic.Bool
	plain := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Store(true) }))
	defer plain.Close()
	secure := httptest.NewTLSServer(http.RedirectHandler(plain.URL, http.StatusTemporaryRedirect))
	defer secure.Close()
	pool := x509.NewCertPool()
	pool.AddCert(secure.Certificate())
	err := newClient(t, Config{Token: "secret", TLS: &tls.Config{RootCAs: pool}}, secure.URL).Do(t.Context(), "GET", "/x", nil, nil)
	require.ErrorContains(t, err, "refusing a redirect")
	require.False(t, reached.Load())
}

func TestDoGivesUpWithoutLeader(t *testing.T) {
	t.Parallel()
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer master.Close()
	require.ErrorIs(t, newClient(t, Config{LeaderWait: time.Millisecond}, master.URL).Do(t.Context(), "GET", "/x", nil, nil), ErrNoLeader)
}

func TestFindPrecedence(t *testing.T) {
	t.Parallel()
	items := []candidate{{id: "web-1", name: "web", ended: true}, {id: "web-10", name: "web"}, {id: "db-1", name: "db"}, {id: "db-2", name: "db"},
		{id: "job", name: "old", ended: true}, {id: "x", name: "job"}}
	resolve := func(name string, prefixes bool) string {
		found, err := find("task", name, prefixes, items, func(c *candidate) candidate { return *c })
		if err != nil {
			return err.Error()
		}
		return found.id
	}
	for name, want := range map[string]string{"web-1": "web-1", "web": "web-10", "WEB": "web-10", "we": "web-10", "job": "job", "old": "job",
		"db": `task "db" is ambiguous: it matches db-1 (), db-2 ()`, "zz": `task "zz": no such task`, "": `task "": no such task`} {
		require.Equal(t, want, resolve(name, true), name)
	}
	require.Contains(t, resolve("we", false), "no such task")
}

func TestFindNeverTakesWholeIDAsPrefix(t *testing.T) {
	t.Parallel()
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"slaves": [{"id": "s-10"}], "frameworks": [{"id": "f-10", "tasks": [{}, {}]}]}`)
	}))
	defer master.Close()
	c := newClient(t, Config{}, master.URL)
	_, err := c.FindSlave(t.Context(), "s-1")
	require.ErrorIs(t, err, ErrNotFound)
	_, err = c.FindFramework(t.Context(), "f-1")
	require.ErrorIs(t, err, ErrNotFound)
	framework, err := c.FindFramework(t.Context(), "f-")
	require.NoError(t, err)
	require.Equal(t, 2, framework.Tasks, "a master with MesosCompat lists the tasks")
}

func TestPingReportsRejectedCredentials(t *testing.T) {
	t.Parallel()
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/health" {
			http.Error(w, `{"error": "the token has expired"}`, http.StatusUnauthorized)
		}
	}))
	defer master.Close()
	permanent, err := newClient(t, Config{Token: "old"}, master.URL).Ping(t.Context())
	require.ErrorContains(t, err, "the token has expired")
	require.True(t, permanent)
}
