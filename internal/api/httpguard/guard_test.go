package httpguard

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/procnet"
	"github.com/meros-project/meros/offer/access"
)

func TestGuardChecksHostAndOrigin(t *testing.T) {
	t.Parallel()
	ok := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	server := httptest.NewServer(Wrap(Config{Hosts: []string{"Node-7.example:5051"}, Origins: []string{"https://ui.example"}}, ok))
	defer server.Close()
	for _, c := range []struct {
		method, host, origin string
		status               int
		cors                 string
	}{
		{"GET", "127.0.0.1:1", "", 200, ""}, {"GET", "[::1]:1", "", 200, ""}, {"GET", "LOCALHOST", "", 200, ""},
		{"GET", "a.localhost:1", "", 200, ""}, {"POST", "node-7.example.", "", 200, ""},
		{"GET", "other.example", "", 403, ""}, {"GET", "localhost.example", "", 403, ""},
		{"POST", "other.example", "http://other.example", 403, ""},
		{"POST", "localhost", "http://other.example", 403, ""}, {"DELETE", "localhost", "null", 403, ""},
		{"GET", "localhost", "http://other.example", 200, ""}, {"POST", "localhost", "http://localhost", 200, ""},
		{"POST", "localhost", "https://ui.example", 200, "https://ui.example"},
	} {
		r, err := http.NewRequest(c.method, server.URL, nil)
		require.NoError(t, err)
		r.Host = c.host
		if c.origin != "" {
			r.Header.Set("Origin", c.origin)
		}
		response, err := server.Client().Do(r)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, c.status, response.StatusCode, "%+v", c)
		require.Equal(t, c.cors, response.Header.Get("Access-Control-Allow-Origin"), "%+v", c)
	}
}

type deadlineRecorder struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (d *deadlineRecorder) SetReadDeadline(at time.Time) error {
	d.deadline = at
	return nil
}

func TestGuardLimitsBodies(t *testing.T) {
	t.Parallel()
	var handler http.Handler
	var whileInFlight func()
	send := func(path string, size int) *deadlineRecorder {
		w := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}
		handler.ServeHTTP(w, httptest.NewRequest("POST", path, bytes.NewReader(make([]byte, size))))
		return w
	}
	handler = Wrap(Config{Streams: func(r *http.Request) bool { return r.URL.Path == "/stream" }},
		http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, err := io.Copy(io.Discard, r.Body); errors.Is(err, ErrBusy) {
				w.WriteHeader(503)
			}
			if r.URL.Path == "/stall" {
				whileInFlight()
			}
		}))
	whileInFlight = func() {
		require.Equal(t, 503, send("/", 1<<20).Code)
		require.Equal(t, 200, send("/", smallBody).Code)
		require.Equal(t, 200, send("/stream", 1<<20).Code)
	}
	require.Equal(t, 200, send("/stall", allBodies).Code)
	require.Equal(t, 200, send("/", 1<<20).Code, "the room is free again")
	require.NotZero(t, send("/", 1).deadline)
	require.Zero(t, send("/stream", 1).deadline)
}

func TestMayBeTask(t *testing.T) {
	t.Parallel()
	proc := fstest.MapFS{}
	add := func(pid, parent, uid int, name, mapping string) {
		proc[fmt.Sprint(pid, "/status")] = &fstest.MapFile{Data: fmt.Appendf(nil, "Name:\t%s\nPPid:\t%d\nUid:\t%d\t%[3]d\n", name, parent, uid)}
		proc[fmt.Sprint(pid, "/uid_map")] = &fstest.MapFile{Data: []byte(mapping)}
	}
	const host = "0 0 4294967295\n"
	add(1, 0, 0, "init", host)
	add(2, 1, 1000, "bash", host)
	add(3, 1, 0, supervisorName, host)
	add(4, 3, 0, "meros-init", host)
	add(5, 4, 1001, "sh", host)
	add(6, 4, 1002, "postgres", "0 1002 1\n1 200000 65535\n")
	add(7, 2, 1000, supervisorName, host)
	add(8, 7, 1000, "sh", host)
	add(9, 9, 1003, "its own parent", host)
	for uid, want := range map[int]bool{1000: false, 1001: true, 1002: true, 200999: true, 265535: false, 1003: false} {
		require.Equal(t, want, mayBeTask(proc, procnet.Owner{UID: uid}), uid)
	}

	add(10, 1, 1001, "bash", host)
	add(11, 5, 1001, supervisorName, host)
	add(12, 11, 1001, "below a false supervisor", host)
	add(13, 99, 1001, "its parent has just ended", host)
	for pid, want := range map[int]bool{10: false, 5: true, 12: true, 13: true, 2: true} {
		proc[fmt.Sprint(pid, "/fd/3")] = &fstest.MapFile{Mode: fs.ModeSymlink, Data: fmt.Appendf(nil, "socket:[%d]", pid)}
		require.Equal(t, want, mayBeTask(proc, procnet.Owner{UID: 1001, Inode: uint64(pid)}), "a socket of process %d", pid)
	}
}

func FuzzRunsTasks(f *testing.F) {
	f.Add("Name:\t"+supervisorName+"\nPPid:\t1\nUid:\t7\n", "0 7 1\n")
	f.Fuzz(func(t *testing.T, status, mapping string) {
		found := mayBeTask(fstest.MapFS{"1/status": {Data: []byte(status)}, "1/uid_map": {Data: []byte(mapping)}}, procnet.Owner{UID: 7})
		require.False(t, found && !strings.Contains(status, supervisorName))
	})
}

func TestCallersOfConn(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux says whose a connection is")
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	client, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	conn, err := ln.Accept()
	require.NoError(t, err)
	defer conn.Close()
	var callers Callers
	require.Equal(t, Caller{UID: os.Geteuid()}, callers.OfConn(conn))
	require.NoError(t, client.Close())
	require.Equal(t, Caller{Task: true, UID: -1}, callers.OfConn(conn))
}

func TestReauthenticateEndsRequestsOfRevokedCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		a := access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) {
			switch age := time.Since(began); {
			case age < time.Minute:
				return access.Principal{Name: "ci"}, nil
			case age < time.Hour:
				return access.Principal{}, access.ErrUnavailable
			}
			return access.Principal{}, errors.New("revoked")
		})
		r := httptest.NewRequest("GET", "/events", nil)
		r.Header.Set("Authorization", "Bearer x")
		Reauthenticate(a, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })).ServeHTTP(httptest.NewRecorder(), r)
		require.Equal(t, time.Hour, time.Since(began))
	})
}
