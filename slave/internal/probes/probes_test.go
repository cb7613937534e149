//go:build integration

package probes

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/testutil/ports"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/duty"
)

func portOf(address net.Addr) uint16 { return uint16(address.(*net.TCPAddr).Port) }

// answering takes connections and does with each what is said, until the test ends.
func answering(t *testing.T, do func(c net.Conn)) *slavecore.Probe {
	ln, err := net.Listen("tcp4", "127.0.0.1:0")
	require.NoError(t, err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			_, _ = http.ReadRequest(bufio.NewReader(c))
			do(c)
			_ = c.Close()
		}
	}()
	t.Cleanup(func() { _ = ln.Close(); <-done })
	return probeOf(portOf(ln.Addr()))
}

func probeOf(port uint16) *slavecore.Probe {
	check := &offer.Check{Kind: offer.CheckHTTP, Port: port, Timeout: 200 * time.Millisecond}
	return &slavecore.Probe{Probe: 1, PID: os.Getpid(), Framework: &offer.Framework{}, Task: &offer.Task{Check: check}}
}

func newProber(t *testing.T, onBridge netip.Addr) *Prober {
	return New(t.Context(), Env{
		Log:           slog.New(slog.DiscardHandler),
		CheckPort:     func(string, *offer.Check) error { return nil },
		BridgeAddress: func(string) netip.Addr { return onBridge },
	})
}

// A second loopback address stands in for the one that a task has on the bridge.
func TestProbe_FallsBackToTheBridgeAddress(t *testing.T) {
	t.Parallel()
	own := netip.MustParseAddr("127.0.0.2")
	refusing, err := ports.Keep()
	require.NoError(t, err)
	defer refusing.Free()
	port := uint16(refusing.Number())
	probe := func(onBridge netip.Addr, kind offer.CheckKind) slavecore.Probed {
		p := probeOf(port)
		p.Task.Check.Kind = kind
		p.Task.Check.Timeout = testenv.Timeout
		return newProber(t, onBridge).runProbe(t.Context(), p)
	}
	require.Contains(t, probe(own, offer.CheckHTTP).Error, "refused")

	ln, err := net.Listen("tcp4", netip.AddrPortFrom(own, port).String())
	if err != nil {
		t.Skipf("this system has no second loopback address: %v", err)
	}
	server := &http.Server{Handler: http.NotFoundHandler()}
	go func() { _ = server.Serve(ln) }()
	defer server.Close()
	require.Equal(t, http.StatusNotFound, probe(own, offer.CheckHTTP).Result.Status)
	require.True(t, probe(own, offer.CheckTCP).Result.Succeeded)
	require.False(t, probe(netip.Addr{}, offer.CheckTCP).Result.Succeeded, "the task is not on the bridge")

	first := answering(t, func(c net.Conn) { _, _ = io.WriteString(c, "HTTP/1.1 204 OK\r\n\r\n") })
	require.Equal(t, http.StatusNoContent, newProber(t, own).runProbe(t.Context(), first).Result.Status)
}

func TestAnswersThatAreNoneAreFailuresAndCostLittle(t *testing.T) {
	testenv.Integration(t) // it must keep ahead of a short real timeout
	t.Parallel()
	s := newProber(t, netip.Addr{})
	look := func(p *slavecore.Probe) slavecore.Probed {
		ctx, cancel := context.WithTimeout(t.Context(), p.Check().EffectiveTimeout())
		defer cancel()
		return s.runProbe(ctx, p)
	}
	for name, do := range map[string]func(c net.Conn){
		"nothing":          func(net.Conn) {},
		"noise":            func(c net.Conn) { _, _ = io.WriteString(c, "\x00\x1b[31mhello\r\n\r\n") },
		"half an answer":   func(c net.Conn) { _, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-") },
		"silence":          func(c net.Conn) { _, _ = io.Copy(io.Discard, c) },
		"endless headers":  func(c net.Conn) { _, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\n"); endless(c, "A: b\r\n") },
		"endless progress": func(c net.Conn) { endless(c, "HTTP/1.1 100 Continue\r\n\r\n") },
	} {
		ev := look(answering(t, do))
		require.False(t, ev.Result.Known, name)
		require.False(t, ev.Void, name)
		require.NotEmpty(t, ev.Error, name)
		require.LessOrEqual(t, len(ev.Error), duty.MaxText+3, name)
		require.NotContains(t, ev.Error, "\x1b", name)
	}
	for name, do := range map[string]func(c net.Conn){
		"a body without end": func(c net.Conn) { _, _ = io.WriteString(c, "HTTP/1.1 204 OK\r\n\r\n"); endless(c, "x") },
		"a body that hangs": func(c net.Conn) {
			_, _ = io.WriteString(c, "HTTP/1.1 204 OK\r\nContent-Length: 10\r\n\r\nx")
			_, _ = io.Copy(io.Discard, c)
		},
		"a body that is lost": func(c net.Conn) { _, _ = io.WriteString(c, "HTTP/1.1 204 OK\r\nContent-Length: 10\r\n\r\nx") },
	} {
		p := answering(t, do)
		p.Task.Check.Timeout = 30 * time.Second
		if name == "a body that hangs" {
			p.Task.Check.Timeout = 3 * time.Second // it is waited for
		}
		require.Equal(t, offer.CheckResult{Kind: offer.CheckHTTP, Known: true, Status: 204}, look(p).Result, name)
	}
	tls := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(http.StatusTeapot) }))
	defer tls.Close()
	p := probeOf(portOf(tls.Listener.Addr()))
	p.Task.Check.Scheme, p.Task.Check.Timeout = "https", 30*time.Second
	require.Equal(t, http.StatusTeapot, look(p).Result.Status, "nobody asks whose certificate it is")

	refusing, err := ports.Keep()
	require.NoError(t, err)
	defer refusing.Free()
	p = probeOf(uint16(refusing.Number()))
	p.Task.Check.Kind = offer.CheckTCP
	p.Task.Check.Timeout = testenv.Timeout
	require.Equal(t, offer.CheckResult{Kind: offer.CheckTCP, Known: true}, look(p).Result)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.True(t, s.runProbe(ctx, p).Void, "one that was given up says nothing")
}

func endless(c net.Conn, text string) {
	block := []byte(strings.Repeat(text, 1000))
	for {
		if _, err := c.Write(block); err != nil {
			return
		}
	}
}
