package replica

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
)

const (
	secret      = "6f1c0a9e4b7d2835c1e0f9a8b7d6e5f4"
	otherSecret = "0d9c8b7a6f5e4d3c2b1a09f8e7d6c5b4"
)

// A network maps names to servers on loopback. A name that is served again has a new address.
type network map[string]*httptest.Server

func (n network) group(self string, secrets ...string) Group {
	dial := func(ctx context.Context, name string) (net.Conn, error) {
		if n[name] == nil {
			return nil, errors.New("no such host")
		}
		return new(net.Dialer).DialContext(ctx, "tcp", n[name].Listener.Addr().String())
	}
	return Group{ca.Replicas{Cluster: "c", Names: []string{"a:1", "b:1", "c:1"}, Self: self, Secrets: secrets}, dial}
}

func (n network) serve(t *testing.T, name string, h http.Handler) {
	n[name] = httptest.NewTLSServer(h)
	t.Cleanup(n[name].Close)
}

func (n network) applicant(t *testing.T, name, id, dir string) *Applicant {
	a := &Applicant{Group: n.group(name, secret), Dir: cmp.Or(dir, t.TempDir()), Node: id, Logger: slog.New(slog.DiscardHandler)}
	require.NoError(t, a.Open())
	n.serve(t, name, a.Handler())
	return a
}

func (n network) answer(t *testing.T, g Group, status Status) {
	n.serve(t, g.Self, g.Handler(func(*http.Request, Request) Status { return status }, func(*http.Request, string) {}))
}

func poll(t *testing.T, a *Applicant) string {
	t.Helper()
	waiting, err := a.Poll(t.Context())
	require.NoError(t, err)
	require.Equal(t, waiting == "", ca.Exists(a.Dir))
	return waiting
}

func TestApplicant_FoundsOnlyWithEveryPromise(t *testing.T) {
	n := network{}
	b := n.applicant(t, "b:1", "b", "")
	require.Contains(t, poll(t, b), "a:1 does not answer")
	require.False(t, b.inOrder)
	a := n.applicant(t, "a:1", "a", "")
	poll(t, b)
	require.True(t, b.inOrder)
	require.Contains(t, poll(t, a), "c:1 does not answer")
	c := n.applicant(t, "c:1", "c", "")
	poll(t, c)

	a = n.applicant(t, "a:1", "wiped", "")
	require.Contains(t, poll(t, a), "b:1 has not reached this replica")
	poll(t, b)
	poll(t, c)
	n.applicant(t, "b:1", "b", b.Dir) // a restart keeps the promise
	require.Empty(t, poll(t, a))
	id, err := ca.Open(a.Dir, nil)
	require.NoError(t, err)
	require.Equal(t, []election.Peer{{ID: "wiped", Address: "a:1"}, {ID: "b", Address: "b:1"}, {ID: "c", Address: "c:1"}}, id.Seed().Peers)
}

func TestApplicant_Waits(t *testing.T) {
	n := network{}
	a, b := n.applicant(t, "a:1", "a", ""), n.applicant(t, "b:1", "b", "")
	poll(t, b)
	reordered := n.group("c:1", secret)
	reordered.Names = []string{"c:1", "a:1", "b:1"}
	n.answer(t, reordered, Status{Node: "c", Promised: "a"})
	require.Contains(t, poll(t, a), "c:1 has a different list")

	n.answer(t, n.group("c:1", secret), Status{Member: true, Refusal: "knows no leader"})
	require.Contains(t, poll(t, a), "c:1 knows no leader")
	require.True(t, a.obstructed)

	n["c:1"] = n["b:1"] // stale DNS
	require.Contains(t, poll(t, a), `c:1 is not a replica of this cluster: it is "b:1"`)

	n.answer(t, n.group("c:1", otherSecret), Status{Node: "c", Promised: "a"})
	require.Contains(t, poll(t, a), "c:1 has a different secret")

	earlier := &ca.Seed{Peers: []election.Peer{{ID: "an earlier founder"}}}
	n.answer(t, n.group("a:1", secret), Status{Member: true, Credentials: &ca.Response{}, Seed: earlier})
	require.NotEmpty(t, poll(t, b))
}

func TestAsk_NeedsTheSecretAtBothEndsOfOneSession(t *testing.T) {
	n := network{}
	ask := func(secrets ...string) error {
		_, err := n.group("a:1", secrets...).Ask(t.Context(), "b:1", Request{})
		return err
	}
	n.answer(t, n.group("b:1", secret), Status{})
	require.NoError(t, ask(otherSecret, secret))
	require.ErrorIs(t, ask(otherSecret), ErrOtherSecret)

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: n["b:1"].Listener.Addr().String()})
	proxy.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	n.serve(t, "b:1", proxy)
	require.ErrorIs(t, ask(secret), ErrOtherSecret)

	sent := make(chan []byte, 1)
	n.serve(t, "b:1", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := httputil.DumpRequest(r, true)
		sent <- request
		w.Header()[proofHeader] = r.Header[proofHeader]
		_, _ = w.Write([]byte(`{"address": "b:1", "cluster": "c"}`))
	}))
	require.ErrorIs(t, ask(secret), ErrMismatch)
	require.NotContains(t, string(<-sent), secret)
}

// The fixture has a founder and a replica that has promised, as they were first stored.
func TestApplicant_OpensFixture(t *testing.T) {
	const fixture = "testdata/founding"
	n := network{}
	if os.Getenv("WRITE_FIXTURE") != "" {
		a := n.applicant(t, "a:1", "a", fixture+"/a")
		poll(t, n.applicant(t, "b:1", "b", fixture+"/b"))
		poll(t, n.applicant(t, "c:1", "c", ""))
		poll(t, a)
	}
	require.Equal(t, "a", n.applicant(t, "b:1", "b", fixture+"/b").promised.Load())
	id, err := ca.Open(fixture+"/a", nil)
	require.NoError(t, err)
	last := election.Peer{ID: "c", Address: "c:1"}
	require.True(t, id.IsFounding(last))
	require.Equal(t, ca.ReplicaSubject(last), id.Seed().Others[1].Subject)
}

func TestParseSecrets(t *testing.T) {
	secrets, err := ParseSecrets("\ufeff" + secret + "\r\n" + otherSecret + "\r\n")
	require.NoError(t, err)
	require.Equal(t, []string{secret, otherSecret}, secrets)
	for text, want := range map[string]string{
		"\n": "0 words", secret[1:]: "31 bytes", strings.Repeat("ab", 20): "not random", secret + "\x00": "not printable",
		strings.Repeat(secret+"\n", 3): "3 words", strings.Repeat(secret, 200): "too long",
	} {
		_, err := ParseSecrets(text)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), secret[1:])
	}
}

func FuzzParseSecrets(f *testing.F) {
	f.Add(secret + "\r\n" + otherSecret)
	f.Fuzz(func(t *testing.T, text string) {
		if secrets, err := ParseSecrets(text); err == nil {
			again, err := ParseSecrets(strings.Join(secrets, "\n"))
			require.NoError(t, err)
			require.Equal(t, secrets, again)
		}
	})
}

func TestNameOf(t *testing.T) {
	names := []string{"app-1.app:5050", "app-10.app:5050", "twin:1", "twin:2"}
	require.Equal(t, names[0], NameOf("App-1", names))
	require.Empty(t, NameOf("twin", names))
	require.Empty(t, NameOf("", names))
	require.Equal(t, ":5050", ListenAddress(names[0]))
	require.Equal(t, "127.0.0.1:1", ListenAddress("127.0.0.1:1"))
}

func TestApplicant_AwaitsRestore(t *testing.T) {
	n := network{}
	a, b := n.applicant(t, "a:1", "a", ""), n.applicant(t, "b:1", "b", "")
	automatic := false
	a.NeedsRestore = func() bool { return !automatic }
	b.NeedsRestore = func() bool { return true } // only the first name has the key
	check := func(want bool, when string) {
		for _, each := range []*Applicant{a, b} {
			poll(t, each)
			require.Equal(t, want, each.AwaitsRestore(), "%s: %s", each.Self, when)
		}
	}
	check(false, "a silent replica may have the cluster")
	n.answer(t, n.group("c:1", secret), Status{Member: true, Refusal: "knows no leader"})
	check(false, "one has it")
	n.applicant(t, "c:1", "c", "")
	check(true, "all are empty")
	automatic = true
	check(false, "the first restores by itself")
}
