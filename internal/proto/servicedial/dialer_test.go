package servicedial

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/offer"
)

// Port 1 of the fake network accepts, port 2 refuses, and port 3 is silent.
const accepts, refuses, silent = "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"

type fakeConn struct {
	net.Conn
	address string
}

func (fakeConn) Close() error { return nil }

func inFakeNetwork(t *testing.T, test func(t *testing.T)) {
	dial.Substitute = func(ctx context.Context, address string) (net.Conn, error) {
		switch address {
		case refuses:
			return nil, syscall.ECONNREFUSED
		case silent:
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return fakeConn{address: address}, nil
	}
	defer func() { dial.Substitute = nil }()
	synctest.Test(t, test)
}

func answering(addresses ...string) Lookup {
	return func(context.Context, Target) (Answer, error) {
		return Answer{Addresses: addresses, Why: "none yet"}, nil
	}
}

func TestDial_SpreadsOverInstancesThatAccept(t *testing.T) {
	inFakeNetwork(t, func(t *testing.T) {
		var d Dialer
		reached := map[string]bool{}
		for range 100 {
			began := time.Now()
			conn, err := d.Dial(t.Context(), answering(refuses, silent, accepts, "127.0.0.2:1"), "tcp", "db.meros:80")
			require.NoError(t, err)
			require.LessOrEqual(t, time.Since(began), 300*time.Millisecond)
			reached[conn.(fakeConn).address] = true
		}
		require.Len(t, reached, 2)
	})
}

func TestDial_WaitsForAnInstance(t *testing.T) {
	inFakeNetwork(t, func(t *testing.T) {
		var d Dialer
		began := time.Now()
		_, err := d.Dial(t.Context(), answering(), "tcp", "db.meros:80")
		require.EqualError(t, err, "dial tcp db.meros:80: context deadline exceeded: none yet")
		require.True(t, err.(net.Error).Timeout())
		require.Equal(t, timeout, time.Since(began))

		_, err = d.Dial(t.Context(), answering(refuses), "tcp", "db.meros:80")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)

		began = time.Now()
		late := func(ctx context.Context, target Target) (Answer, error) {
			if time.Since(began) < 20*time.Second {
				return answering()(ctx, target)
			}
			return answering(accepts)(ctx, target)
		}
		_, err = d.Dial(t.Context(), late, "tcp", "DB.meros.:80")
		require.NoError(t, err)

		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		_, err = d.Dial(ctx, answering(silent), "tcp", "db.meros:80")
		require.ErrorIs(t, err, context.Canceled)
	})
}

func TestDial_UsesARecentAnswerWhileLookupsFail(t *testing.T) {
	inFakeNetwork(t, func(t *testing.T) {
		var d Dialer
		try := func(lookup Lookup) error {
			_, err := d.Dial(t.Context(), lookup, "tcp", "db.meros:80")
			return err
		}
		hung := func(ctx context.Context, _ Target) (Answer, error) {
			<-ctx.Done()
			return Answer{}, ctx.Err()
		}
		stopped := func(context.Context, Target) (Answer, error) { return Answer{}, &FinalError{errors.New("stopped")} }

		require.NoError(t, try(answering(accepts)))
		require.NoError(t, try(hung))
		require.ErrorContains(t, try(stopped), "stopped")
		time.Sleep(rememberFor)
		require.Error(t, try(hung))

		require.NoError(t, try(answering(accepts)))
		require.Error(t, try(answering()))
		require.Error(t, try(hung))
	})
}

func TestDial_RefusesBadAddresses(t *testing.T) {
	inFakeNetwork(t, func(t *testing.T) {
		for _, c := range []struct{ network, address, want string }{
			{"tcp", "db.meros", `the port is ""`},
			{"tcp", "db.meros:http", `the port is "http"`},
			{"tcp", "db.meros:0", `the port is "0"`},
			{"tcp", "d_b.meros:80", "not a valid DNS label"},
			{"tcp6", "db.meros:80", `the network is "tcp6"`},
		} {
			_, err := new(Dialer).Dial(t.Context(), answering(accepts), c.network, c.address)
			assert.ErrorContains(t, err, c.want)
		}
	})
}

func TestRemote_AnswersAsItsHandler(t *testing.T) {
	endpoints := []offer.Endpoint{{IP: "127.0.0.1", Ports: []offer.EndpointPort{
		{Number: 31000, VirtualPort: 53}, {Number: 31001, VirtualPort: 53, UDP: true}}}}
	mux := http.NewServeMux()
	mux.Handle(Route, Handler(func(_ context.Context, t Target) (Answer, error) {
		if t.Name != "dns.meros" {
			return Answer{}, errors.New("no master")
		}
		return t.Among(endpoints), nil
	}))
	slave := httptest.NewServer(mux)
	defer slave.Close()
	lookup := Remote(func(ctx context.Context) (net.Conn, error) {
		return new(Dialer).Dial(ctx, nil, "tcp", slave.Listener.Addr().String()) // no service's address
	})

	for target, want := range map[Target]Answer{
		{Name: "dns.meros", Port: 53}:            {Addresses: []string{"127.0.0.1:31000"}},
		{Name: "dns.meros", Port: 53, UDP: true}: {Addresses: []string{"127.0.0.1:31001"}},
		{Name: "dns.meros", Port: 80}:            {Why: "no available instance has the virtual port 80/tcp (allowed: 53/tcp, 53/udp)"},
	} {
		got, err := lookup(t.Context(), target)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	_, err := lookup(t.Context(), Target{Name: "other", Port: 1})
	require.EqualError(t, err, "slave: no master")
}
