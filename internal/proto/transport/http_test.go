package transport

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestServeHTTPEndsWithItsContext(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() {
		served <- ServeHTTP(ctx, ln, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }), nil, nil, slog.New(slog.DiscardHandler))
	}()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + ln.Addr().String())
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusNoContent, resp.StatusCode)
	cancel()
	require.NoError(t, <-served)
	_, err = net.Dial("tcp", ln.Addr().String())
	require.Error(t, err)
}

// A client that has more requests at once than one HTTP/2 connection may carry needs another one.
func TestTheRequestsOfOneConnectionAreBounded(t *testing.T) {
	server := newAuthority(t).config(t, "m")
	client := server.Clone()
	server.NextProtos = []string{"h2"}
	ln, err := tls.Listen("tcp", "127.0.0.1:0", server)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var conns atomic.Int32
	begun, release := make(chan struct{}), make(chan struct{})
	served := make(chan error, 1)
	go func() {
		served <- ServeHTTP(ctx, ln, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/wait" {
				begun <- struct{}{}
				<-release
			}
		}), func(ctx context.Context, _ net.Conn) context.Context { conns.Add(1); return ctx }, nil, slog.New(slog.DiscardHandler))
	}()
	transport := &http.Transport{TLSClientConfig: client, ForceAttemptHTTP2: true}
	get := func(path string) {
		resp, err := (&http.Client{Transport: transport}).Get("https://" + ln.Addr().String() + path)
		if assert.NoError(t, err) {
			assert.Equal(t, 2, resp.ProtoMajor)
			assert.NoError(t, resp.Body.Close())
		}
	}
	get("/") // after which the client knows what it may do
	var asked sync.WaitGroup
	for i := range maxStreams + 1 {
		asked.Go(func() { get("/wait") })
		<-begun
		require.EqualValues(t, 1+i/maxStreams, conns.Load())
	}
	close(release)
	asked.Wait()
	transport.CloseIdleConnections()
	cancel()
	require.NoError(t, <-served)
}

func TestALimitLeavesRoomForOtherAddresses(t *testing.T) {
	now, cancel := context.WithCancel(t.Context())
	cancel()
	l := NewLimit(3, 2)
	enter := func(address string) func() {
		leave, _ := l.Enter(now, address)
		return leave
	}
	first := enter("[2001:db8::1]:1")
	require.NotNil(t, first)
	second := enter("[2001:db8::2]:1")
	require.NotNil(t, second)
	require.Nil(t, enter("[2001:db8::3]:1"), "one host may have all addresses of its network")
	third := enter("10.0.0.1:1")
	require.NotNil(t, third)
	require.Nil(t, enter("10.0.0.2:1"), "it is full")
	entered := make(chan func())
	go func() {
		leave, _ := l.Enter(t.Context(), "10.0.0.2:1")
		entered <- leave
	}()
	first()
	for _, leave := range []func(){second, third, <-entered} {
		leave()
	}
	require.Empty(t, l.by, "nothing is remembered of those who have left")
}

func TestWhoeverShowsACertificateFindsRoom(t *testing.T) {
	known := newAuthority(t).config(t, "m")
	stranger := &tls.Config{RootCAs: known.RootCAs}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	mux := NewMux(ln, MuxConfig{TLS: known})
	web := mux.Listener(HTTP)
	ctx, cancel := context.WithCancel(t.Context())
	var parts sync.WaitGroup
	var log strings.Builder
	parts.Go(func() { assert.NoError(t, mux.Run(ctx)) })
	parts.Go(func() {
		assert.NoError(t, ServeHTTP(ctx, web, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), nil, NewLimit(1, 1), slog.New(slog.NewTextHandler(&log, nil))))
	})
	var clients []*http.Transport // each keeps its connection
	get := func(config *tls.Config) int {
		clients = append(clients, &http.Transport{TLSClientConfig: config})
		resp, err := (&http.Client{Transport: clients[len(clients)-1]}).Get("https://" + ln.Addr().String())
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}
	require.Equal(t, http.StatusOK, get(stranger))
	require.Equal(t, http.StatusTooManyRequests, get(stranger))
	require.Equal(t, http.StatusOK, get(known))
	require.Equal(t, http.StatusOK, get(known))
	for _, c := range clients {
		c.CloseIdleConnections()
	}
	cancel()
	parts.Wait()
	require.Contains(t, log.String(), "limit_per_address=1")
}
