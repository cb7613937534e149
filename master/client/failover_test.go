package client

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/isolation"
)

// frozen is the address of a program that takes connections and says nothing. It calls reached for each.
func frozen(t *testing.T, reached func()) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { _ = conn.Close() })
			reached()
		}
	}()
	return ln.Addr().String()
}

func newClient(t *testing.T, cfg Config, masters ...string) *Client {
	cfg.Masters = masters
	c, err := New(cfg)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func TestFailoverSkipsHungMasters(t *testing.T) {
	t.Parallel()
	healthy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, `"`+r.URL.Path+`"`) }))
	defer healthy.Close()
	f := newClient(t, Config{}, frozen(t, func() {}), healthy.Listener.Addr().String())
	answer := ""
	require.NoError(t, f.Do(t.Context(), "GET", "/members", nil, &answer))
	require.Equal(t, "/members", answer)
	require.NoError(t, f.Stream(t.Context(), "POST", "/snapshot", nil, func(r io.Reader) error {
		b, err := io.ReadAll(r)
		answer = string(b)
		return err
	}))
	require.Equal(t, `"/snapshot"`, answer)
	_, err := f.Ping(t.Context())
	require.NoError(t, err)

	// A leader that has just hung is still named, until the others have elected another.
	var asked atomic.Int64
	late := frozen(t, func() {})
	follower := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/members" && asked.Add(1) == 1 {
			http.Redirect(w, r, "http://"+late+"/members", http.StatusTemporaryRedirect)
			return
		}
		_, _ = io.WriteString(w, `"elected"`)
	}))
	defer follower.Close()
	require.NoError(t, newClient(t, Config{LeaderWait: time.Minute}, late, follower.Listener.Addr().String()).Do(t.Context(), "GET", "/members", nil, &answer))
	require.Equal(t, "elected", answer)
}

func TestStreamIdleTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const timeout = 30 * time.Second
		here, there := net.Pipe()
		silent := time.AfterFunc(timeout, func() { _ = there.Close() })
		go func() {
			for range 10 {
				time.Sleep(timeout - time.Second)
				_, _ = there.Write([]byte("x"))
			}
		}()
		begun := time.Now()
		b, err := io.ReadAll(&idleReader{here, silent, timeout})
		require.NoError(t, err)
		require.Equal(t, "xxxxxxxxxx", string(b))
		require.Equal(t, 10*(timeout-time.Second)+timeout, time.Since(begun))
	})
}

func TestExecCanceledWhileSlaveHangs(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	address := frozen(t, cancel)
	_, err := newClient(t, Config{}, address).Exec(ctx, Task{SlaveAddress: address}, isolation.ExecSpec{})
	require.ErrorIs(t, err, context.Canceled)
}

func TestAwaitRestartOutlastsRefusedConnections(t *testing.T) {
	t.Parallel()
	master := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer master.Close()
	restarting := func(cfg Config, refusals int64) error {
		c, dials := newClient(t, cfg, master.URL), new(atomic.Int64)
		c.http.Transport = &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			if dials.Add(1) <= refusals {
				return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}}
		return c.Do(t.Context(), "GET", "/members", nil, nil)
	}
	require.NoError(t, restarting(Config{LeaderWait: time.Minute, AwaitRestart: true}, 2))
	require.ErrorIs(t, restarting(Config{LeaderWait: time.Minute}, 2), syscall.ECONNREFUSED)
	require.ErrorIs(t, restarting(Config{LeaderWait: time.Millisecond, AwaitRestart: true}, 1000), syscall.ECONNREFUSED)
}

// A lateDetector names a dead leader for its first calls.
type lateDetector struct {
	calls       int
	dead, alive string
}

func (d *lateDetector) Detect(context.Context, election.Peer) (election.Peer, error) {
	d.calls++
	if d.calls <= 2 {
		return election.Peer{Address: d.dead}, nil
	}
	return election.Peer{Address: d.alive}, nil
}

func TestFailover_AsksTheDetectorAgain(t *testing.T) {
	dead := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer dead.Close()
	alive := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer alive.Close()
	ask := func(wait time.Duration) error {
		detector := &lateDetector{dead: dead.Listener.Addr().String(), alive: alive.Listener.Addr().String()}
		return newClient(t, Config{Detector: detector, LeaderWait: wait}).Do(t.Context(), http.MethodGet, "/state", nil, nil)
	}
	require.NoError(t, ask(time.Minute))
	require.ErrorIs(t, ask(time.Millisecond), ErrNoLeader)
}

// ZooKeeper names a dead leader for a whole session, which lasts 10 s by default.
func TestFailover_OutlastsTheSessionOfADeadLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for configured, want := range map[time.Duration]time.Duration{0: 25 * time.Second, time.Second: time.Second} {
			c := newClient(t, Config{Detector: &lateDetector{dead: "127.0.0.1:1", alive: "127.0.0.1:1"}, LeaderWait: configured})
			began := time.Now()
			require.ErrorIs(t, c.Do(t.Context(), http.MethodGet, "/state", nil, nil), ErrNoLeader)
			require.Equal(t, want, time.Since(began).Round(time.Second))
		}
	})
}
