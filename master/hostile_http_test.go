package master_test

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// request speaks HTTP by hand, so that nothing is made better on the way. It returns the status and the body.
func (a *arena) request(text string) (int, string) {
	nc := a.open()
	defer nc.Close()
	go func() { _, _ = io.WriteString(nc, text) }()
	resp, err := http.ReadResponse(bufio.NewReader(nc), nil)
	require.NoError(a.t, err, "%.100q", text)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(a.t, err)
	return resp.StatusCode, string(body)
}

func TestRequestsThatAreNotServed(t *testing.T) {
	get := func(target string, headers ...string) string {
		return "GET " + target + " HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n" + strings.Join(append(headers, ""), "\r\n") + "\r\n"
	}
	post := func(method, target, body string, headers ...string) string {
		return method + " " + target + " HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n" + strings.Join(append(headers, ""), "\r\n") +
			fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body)
	}
	member := `{"id":"evil","address":"evil:1"}`
	for name, c := range map[string]struct {
		text string
		want int
	}{
		"a negative limit":                 {get("/tasks?limit=-2"), 400},
		"a limit beyond":                   {get("/tasks?limit=10001"), 400},
		"a limit of letters":               {get("/tasks?limit=many"), 400},
		"an overflowing limit":             {get("/tasks?limit=99999999999999999999"), 400},
		"a negative offset":                {get("/tasks?offset=-1"), 400},
		"an overflowing offset":            {get("/tasks?offset=99999999999999999999"), 400},
		"a framework that is none":         {get("/tasks?framework=../../f-1"), 200},
		"a slave that is none":             {get("/tasks?slave=%00%ff"), 200},
		"a large number of a slave":        {get("/tasks?slave=s-4294967297"), 200},
		"a long value":                     {get("/tasks?framework=" + strings.Repeat("x", 20_000)), 200},
		"no such path":                     {get("/etc/passwd"), 404},
		"a path upwards":                   {get("/tasks/%2e%2e/%2e%2e/etc/passwd"), 404},
		"a long header":                    {get("/tasks", "X: "+strings.Repeat("x", 100_000)), 431},
		"no host":                          {"GET /tasks HTTP/1.1\r\n\r\n", 400},
		"another method":                   {post("PUT", "/tasks", ""), 405},
		"a body that is none":              {post("POST", "/members", "{"), 400},
		"a large body":                     {post("POST", "/members", `{"id":"`+strings.Repeat("x", 1<<20)), 400},
		"a nested body":                    {post("POST", "/members", strings.Repeat("[", 60_000)), 400},
		"an unknown field":                 {post("POST", "/members", `{"id":"x","address":"x:1","admin":true}`), 400},
		"a member with a path":             {post("POST", "/members", `{"id":"../x","address":"x:1"}`), 400},
		"a page of another site":           {post("POST", "/members", member, "Origin: http://evil.example"), 403},
		"a browser's other site":           {post("POST", "/members", member, "Sec-Fetch-Site: cross-site"), 403},
		"a form of another site":           {post("DELETE", "/members/m", "", "Origin: null"), 403},
		"a name that was rebound":          {"POST /members HTTP/1.1\r\nHost: evil.example:1\r\nOrigin: http://evil.example:1\r\nConnection: close\r\nContent-Length: 0\r\n\r\n", 403},
		"a name that was rebound, to look": {"GET /state-summary HTTP/1.1\r\nHost: evil.example:1\r\nConnection: close\r\n\r\n", 403},
	} {
		attack(t, name, func(t *testing.T, a *arena) {
			code, body := a.request(c.text)
			require.Equal(t, c.want, code, "%s", body)
			require.Less(t, len(body), 2000)
			require.NotContains(t, body, "root:")
			if c.want == 200 {
				require.JSONEq(t, `{"tasks":[]}`, body)
			}
		})
	}
	attack(t, "a body that never comes", func(t *testing.T, a *arena) {
		nc := a.open()
		_, err := io.WriteString(nc, "POST /members HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 1000\r\n\r\n{")
		require.NoError(t, err)
		begin := time.Now()
		_, _ = io.Copy(io.Discard, nc)
		require.LessOrEqual(t, time.Since(begin), time.Minute)
	})
	attack(t, "names under which this master is known", func(t *testing.T, a *arena) {
		for _, host := range []string{"127.0.0.1", "127.0.0.1:5050", "[::1]:5050", "localhost:5050", "LOCALHOST", "m:1", "10.0.0.7"} {
			code, body := a.request("GET /health HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n\r\n")
			require.Equal(t, 200, code, "%s: %s", host, body)
		}
	})
}

// One address has a share of the connections, and not those of others.
func TestManyConnectionsOfOneAddress(t *testing.T) {
	attack(t, "that are kept open", func(t *testing.T, a *arena) {
		answered := func(from string) (net.Conn, bool) { // a probe's sender is not identified
			nc, status, body := a.keepOpen(from, "/health")
			if status != http.StatusOK {
				require.Equal(t, http.StatusTooManyRequests, status)
				require.Contains(t, body, "128 from one address")
				require.NoError(t, nc.Close())
			}
			return nc, status == http.StatusOK
		}
		var open []net.Conn
		for len(open) < 200 {
			nc, ok := answered("evil")
			if !ok {
				break
			}
			open = append(open, nc)
		}
		require.Len(t, open, 128)
		other, ok := answered("other")
		require.True(t, ok)
		a.opened = append(a.opened, other)
		require.NoError(t, open[0].Close())
		synctest.Wait()
		again, ok := answered("evil")
		require.True(t, ok, "there is room again")
		a.opened = append(append(a.opened, again), open...)
	})
	attack(t, "of a trusted caller", func(t *testing.T, a *arena) {
		var nc net.Conn
		status, body, admitted := http.StatusOK, "", -1
		for status == http.StatusOK && admitted <= 4096 {
			nc, status, body = a.keepOpen("workstation", "/access/whoami")
			a.opened = append(a.opened, nc)
			admitted++
		}
		require.Equal(t, http.StatusTooManyRequests, status)
		require.Greater(t, admitted, 600, "more than all strangers together")
		require.Contains(t, body, "allowed: "+strconv.Itoa(admitted)+" from one address")

		nc, status, _ = a.keepOpen("workstation", "/health")
		a.opened = append(a.opened, nc)
		require.Equal(t, http.StatusOK, status)

		require.NoError(t, a.opened[len(a.opened)-3].Close())
		synctest.Wait()
		nc, status, _ = a.keepOpen("workstation", "/access/whoami")
		a.opened = append(a.opened, nc)
		require.Equal(t, http.StatusOK, status, "there is room again")
	})
}

// keepOpen sends a GET on a new connection, which it leaves open.
func (a *arena) keepOpen(from, path string) (_ net.Conn, status int, body string) {
	nc, err := a.network.From(from).Dial(a.t.Context(), masterAddress)
	require.NoError(a.t, err)
	_, err = io.WriteString(nc, "GET "+path+" HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
	require.NoError(a.t, err)
	response, err := http.ReadResponse(bufio.NewReader(nc), nil)
	require.NoError(a.t, err)
	text, err := io.ReadAll(response.Body)
	require.NoError(a.t, err)
	return nc, response.StatusCode, string(text)
}

// A reader takes what the master says when it likes.
type reader struct {
	*httptest.ResponseRecorder
	likes <-chan struct{}
}

func (r reader) Write(b []byte) (int, error) {
	<-r.likes
	return r.ResponseRecorder.Write(b)
}

func TestManyAnswersThatNobodyReads(t *testing.T) {
	attack(t, "of one address", func(t *testing.T, a *arena) {
		ask := func(from string, state *tls.ConnectionState, likes <-chan struct{}) *httptest.ResponseRecorder {
			r := httptest.NewRequest("GET", "http://m/state-summary", nil).WithContext(t.Context())
			r.RemoteAddr, r.TLS = from, state
			w := httptest.NewRecorder()
			a.m.Handler().ServeHTTP(reader{w, likes}, r)
			return w
		}
		now, later := make(chan struct{}), make(chan struct{})
		close(now)
		var slow sync.WaitGroup
		for i := range 4 {
			slow.Go(func() { ask(fmt.Sprintf("127.0.0.1:%d", 1000+i), nil, later) })
		}
		synctest.Wait()
		refused := ask("127.0.0.1:2000", nil, now)
		require.Equal(t, http.StatusServiceUnavailable, refused.Code)
		require.Equal(t, "1", refused.Header().Get("Retry-After"))
		require.Equal(t, http.StatusOK, ask("127.0.0.2:2000", nil, now).Code)
		operator := &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{}}}
		require.Equal(t, http.StatusOK, ask("127.0.0.1:2001", operator, now).Code)
		close(later)
		slow.Wait()
		require.Equal(t, http.StatusOK, ask("127.0.0.1:2000", nil, now).Code)
	})
}
