package web_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/internal/base/doubt"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestCheckURL(t *testing.T) {
	for _, url := range []string{"http://169.254.169.254/latest", "http://[::ffff:169.254.169.254]/latest", "http://[fe80::1]/", "http://[fd00:ec2::254]/latest",
		"http://100.100.100.200/latest", "http://0.0.0.0/", "http://[::]/", "http://224.0.0.1/"} {
		require.ErrorContains(t, web.CheckURL(url), "metadata service", url)
	}
	for _, url := range []string{"http://metadata.google.internal./", "http://METADATA.google.internal", "file:///etc/passwd", "http://", "http://me:secret@host/", "hook", "http://a b/"} {
		require.ErrorContains(t, web.CheckURL(url), "must", url)
	}
	require.NoError(t, web.CheckURL("https://hooks.example.org/x"))
}

func TestPosterRefusesForbiddenAddressesAndRedirects(t *testing.T) {
	p := web.NewPoster(time.Minute)
	defer p.Close()
	asked := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		user, password, _ := r.BasicAuth()
		asked <- r.URL.Path + " " + r.Header.Get("Content-Type") + " " + user + ":" + password + " " + string(body)
		if r.URL.Path == "/away" {
			http.Redirect(w, r, "/stolen", http.StatusTemporaryRedirect)
		}
	}))
	defer server.Close()
	// Without the guard, the unspecified address would lead to the test's own server.
	forbidden := strings.Replace(server.URL, "127.0.0.1", "0.0.0.0", 1)
	require.ErrorContains(t, p.Post(t.Context(), forbidden, "", "", nil), "is not an allowed webhook address")
	require.Empty(t, asked)
	require.NoError(t, p.Post(t.Context(), server.URL+"/hook", "me", "x", []byte(`{}`)))
	require.Equal(t, "/hook application/json me:x {}", <-asked)
	require.ErrorContains(t, p.Post(t.Context(), server.URL+"/away", "", "", nil), "307")
	require.Len(t, asked, 1, "a redirect is not followed")
}

// nobody is a Detector for a time in which no master leads. It counts who asks.
type nobody struct {
	mu    sync.Mutex
	asked int
}

func (n *nobody) Detect(ctx context.Context, _ election.Peer) (election.Peer, error) {
	n.mu.Lock()
	n.asked++
	n.mu.Unlock()
	<-ctx.Done()
	return election.Peer{}, ctx.Err()
}

func TestWhileNobodyLeadsAllRequestsWaitForOneLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		masters := &nobody{}
		r := web.NewRelay(framework.Config{Detector: masters, StandBy: true}, "Via", func(w http.ResponseWriter, _ *http.Request, status int, _ string) { w.WriteHeader(status) })
		ask := func(ctx context.Context, n int) time.Duration {
			began := time.Now()
			var wg sync.WaitGroup
			for range n {
				wg.Go(func() {
					w := httptest.NewRecorder()
					r.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "/", nil))
					require.Equal(t, http.StatusServiceUnavailable, w.Code)
				})
			}
			wg.Wait()
			return time.Since(began)
		}
		require.Equal(t, 5*time.Second, ask(t.Context(), 20))
		require.Zero(t, ask(t.Context(), 20), "the answer is known for a second")
		require.Equal(t, 1, masters.asked)

		time.Sleep(time.Second)
		impatient, leave := context.WithTimeout(t.Context(), 2*time.Second)
		defer leave()
		go ask(impatient, 1)
		synctest.Wait()
		require.Equal(t, 7*time.Second, ask(t.Context(), 20), "who looks may go, and another one looks")
		require.Equal(t, 3, masters.asked)
	})
}

// The first master has no power: it takes up no connection. Of those of one name only one is the instance's own framework.
func TestRequestsGoToTheInstanceThatLeadsAndToNobodyElse(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	tried := make(chan net.Conn, 10)
	go func() {
		for c, err := silent.Accept(); err == nil; c, err = silent.Accept() {
			tried <- c
		}
	}()
	front := func(answer string) *httptest.Server {
		return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, answer+r.Header.Get("Authorization"))
		}))
	}
	ours, theirs := front("ours "), front("theirs ")
	defer ours.Close()
	defer theirs.Close()
	var asked atomic.Int32
	list := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		_, _ = fmt.Fprintf(w, `{"frameworks":[
			{"name":"web","connected":true,"webui_url":%[1]q,"stand_by":false},
			{"name":"web","connected":true,"webui_url":%[1]q,"principal":"web","stand_by":false},
			{"name":"web","connected":true,"webui_url":%[1]q,"principal":"other","stand_by":true},
			{"name":"web","connected":true,"webui_url":%[2]q,"principal":"web","stand_by":true}]}`, theirs.URL, ours.URL)
	})
	master, secure := httptest.NewServer(list), httptest.NewTLSServer(list)
	defer master.Close()
	defer secure.Close()
	address := master.Listener.Addr().String()
	cfg := framework.Config{Name: "web", StandBy: true, Masters: []string{silent.Addr().String(), address, address, address, address}}
	refuse := func(w http.ResponseWriter, _ *http.Request, status int, _ string) { w.WriteHeader(status) }
	ask := func(r http.Handler) (int, string) {
		q, w := httptest.NewRequestWithContext(t.Context(), "GET", "/", nil), httptest.NewRecorder()
		q.Header.Set("Authorization", "secret")
		r.ServeHTTP(w, q)
		return w.Code, w.Body.String()
	}

	cfg.Principal = "web"
	r := web.NewRelay(cfg, "Via", refuse)
	for ; asked.Load() < 2; time.Sleep(50 * time.Millisecond) { // an answer is good for a second
		status, answer := ask(r)
		require.Equal(t, http.StatusOK, status)
		require.Equal(t, "ours secret", answer)
	}
	require.Len(t, tried, 1, "the master that has answered is asked first")
	require.NoError(t, (<-tried).Close())

	cfg.Principal, cfg.Masters = "", []string{secure.Listener.Addr().String()}
	for name, want := range map[string]int{"web": http.StatusOK, "nobody": http.StatusServiceUnavailable} {
		cfg.TLS = &tls.Config{RootCAs: secure.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs,
			Certificates: []tls.Certificate{{Leaf: &x509.Certificate{Subject: pkix.Name{CommonName: name}}}}}
		status, _ := ask(web.NewRelay(cfg, "Via", refuse))
		require.Equal(t, want, status, "the certificate is of %s", name)
	}
	cfg.StandBy = false
	status, _ := ask(web.NewRelay(cfg, "Via", refuse))
	require.Equal(t, http.StatusServiceUnavailable, status, "one that stands by for nobody has no other instance")
}

// A framework's own handler may read a semicolon, or refuse it. It can do neither with a part of the query.
func TestRelay_KeepsAMalformedQuery(t *testing.T) {
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = fmt.Fprint(w, r.URL.RawQuery) }))
	defer leader.Close()
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"frameworks":[{"name":"web","connected":true,"webui_url":%q,"stand_by":true}]}`, leader.URL)
	}))
	defer master.Close()
	cfg := framework.Config{Name: "web", StandBy: true, Masters: []string{master.Listener.Addr().String()}}
	relay := web.NewRelay(cfg, "Via", func(w http.ResponseWriter, _ *http.Request, status int, why string) { http.Error(w, why, status) })

	const query = "state=waiting&host=a;b&name=50%"
	w := httptest.NewRecorder()
	relay.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "POST", "/?"+query, nil))
	require.Equal(t, query, w.Body.String())
}

func TestRelay_PassesDoubtOn(t *testing.T) {
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/died":
			panic(http.ErrAbortHandler)
		case "/deposed":
			w.Header().Set(doubt.Header, "true")
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer leader.Close()
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"frameworks":[{"name":"web","connected":true,"webui_url":%q,"principal":"web","stand_by":true}]}`, leader.URL)
	}))
	defer master.Close()
	cfg := framework.Config{Name: "web", Principal: "web", StandBy: true, Masters: []string{master.Listener.Addr().String()}}
	relay := web.NewRelay(cfg, "Via", func(w http.ResponseWriter, _ *http.Request, status int, _ string) { w.WriteHeader(status) })

	for path, want := range map[string]string{"/deposed": "503 true", "/died": "502 true", "/busy": "503 "} {
		w := httptest.NewRecorder()
		relay.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, nil))
		require.Equal(t, want, fmt.Sprint(w.Code, " ", w.Header().Get(doubt.Header)), path)
	}
}
