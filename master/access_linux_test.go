package master_test

import (
	"context"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
)

// asNobody opens sockets that belong to the user of tasks.
type asNobody struct{ transport.Network }

func (asNobody) Dial(_ context.Context, address string) (nc net.Conn, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // the thread ends with the goroutine
		if err = unix.Setfsuid(65534); err == nil {
			nc, err = net.Dial("tcp", address)
		}
	}()
	<-done
	return nc, err
}

func TestATaskOnPlainLoopbackIsNoOperator(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	address := ln.Addr().String()
	m, err := master.New(master.Config{Election: election.Standalone(), Listener: ln})
	require.NoError(t, err)
	run := synccluster.Start(t.Context(), m.Run)
	defer func() { require.NoError(t, run.Stop()) }()
	testenv.Eventually(t, "the master leads", func() bool { _, leads := m.Leading(); return leads })

	for network, write := range map[transport.Network]int{transport.TCP(): http.StatusOK, asNobody{}: http.StatusForbidden} {
		client := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return network.Dial(ctx, address) }}
		for request, want := range map[string]int{"GET /state": http.StatusOK, "POST /snapshot": write, "POST /api/v1": write} {
			method, path, _ := strings.Cut(request, " ")
			r, err := http.NewRequest(method, "http://"+address+path,
				strings.NewReader(`{"type":"UPDATE_WEIGHTS","update_weights":{"weight_infos":[{"role":"a","weight":2}]}}`))
			require.NoError(t, err)
			r.Header.Set("Content-Type", "application/json")
			resp, err := client.RoundTrip(r)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, want, resp.StatusCode, "%T: %s", network, request)
		}
	}

	nc, err := transport.Dialer{Network: asNobody{}}.Dial(t.Context(), address, transport.Node)
	require.NoError(t, err)
	p := &peer{t: t, c: transport.NewConn(nc, transport.ConnConfig{})}
	defer p.c.Close()
	p.send(&message.SlaveRegister{Slave: offer.Slave{Hostname: "fake"}})
	require.Equal(t, offer.ReasonForbidden, next[*message.SlaveRefused](p).Reason)
	p.subscribe(offer.Framework{Name: "nested"})

	other, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer other.Close()
	var last net.Conn
	for _, network := range []transport.Network{asNobody{}, transport.TCP()} {
		last, err = network.Dial(t.Context(), other.Addr().String())
		require.NoError(t, err)
		defer last.Close()
	}
	accepted, err := m.WithoutTasks(other).Accept()
	require.NoError(t, err)
	defer accepted.Close()
	require.Equal(t, last.LocalAddr().String(), accepted.RemoteAddr().String(), "the elector does not get a task's connection")
}
