package tunnel

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A fakeWay answers with its status. Zero drops the packets, and a negative one refuses them.
type fakeWay int

func (w fakeWay) RoundTrip(r *http.Request) (*http.Response, error) {
	switch {
	case w == 0:
		<-r.Context().Done()
		return nil, context.Cause(r.Context())
	case w < 0:
		return nil, errors.New("refused")
	}
	return &http.Response{StatusCode: int(w), Body: http.NoBody}, nil
}

func TestRouter_Choose(t *testing.T) {
	const itself, another, unrelated, dropped, refused fakeWay = 204, 421, 200, 0, -1
	for name, c := range map[string]struct {
		direct, tunnel fakeWay
		want           string
		after          time.Duration
	}{
		"dialable":           {itself, itself, "direct", 0},
		"firewall":           {dropped, itself, "tunnel", headStart},
		"loopback":           {refused, itself, "tunnel", 0},
		"shared address":     {another, itself, "tunnel", 0},
		"unrelated server":   {unrelated, itself, "tunnel", 0},
		"only such a server": {unrelated, refused, "the server does not say which slave it is; no tunnel either: refused", 0},
		"only another slave": {another, refused, "another slave answers at this address; no tunnel either: refused", 0},
		"no way":             {dropped, refused, "no answer within 18s; no tunnel either: refused", chooseTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			way, err := target{&Router{Direct: &c.direct}, "s-1", "127.0.0.1:1"}.choose(t.Context(), &c.tunnel)
			got := map[http.RoundTripper]string{&c.direct: "direct", &c.tunnel: "tunnel"}[way]
			if err != nil {
				got = err.Error()
			}
			assert.Equal(t, c.want, got, name)
			assert.Equal(t, c.after, time.Since(began), name)
		})
	}
}

func TestRouter_KeepsItsWayAfterALongPoll(t *testing.T) {
	for cause, kept := range map[error]bool{ErrNotNeeded: true, context.Canceled: false} {
		const dropped fakeWay = 0
		slave := target{new(Router), "s-1", "127.0.0.1:1"}
		route := slave.findRoute()
		ctx, cancel := context.WithCancelCause(t.Context())
		route.chosen = cancellingWay{dropped, func() { cancel(cause) }}

		_, err := slave.RoundTrip(httptest.NewRequestWithContext(ctx, http.MethodGet, "http://"+slave.address, nil))
		require.ErrorIs(t, err, cause)
		assert.Equal(t, kept, route.chosen != nil, cause)
	}
}

// A cancellingWay cancels a request once it is in flight.
type cancellingWay struct {
	http.RoundTripper
	cancel func()
}

func (w cancellingWay) RoundTrip(r *http.Request) (*http.Response, error) {
	w.cancel()
	return w.RoundTripper.RoundTrip(r)
}

func TestBroker_SilentSlave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Broker
		late := httptest.NewRequest(http.MethodGet, DialBackPath, nil)
		released := 0
		_, err := b.Dial(t.Context(), func(ticket string) { late.Header.Set(ticketHeader, ticket) }, func() { released++ })
		require.EqualError(t, err, "the slave did not dial back within 12s")
		synctest.Wait()
		assert.Equal(t, 1, released)
		assert.ErrorContains(t, b.Accept(httptest.NewRecorder(), late), "no client waits")
	})
}

func TestBroker_AbandonedDialKeepsItsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Broker
		ctx, hangUp := context.WithCancel(t.Context())
		began := time.Now()
		held := make(chan time.Duration, 1)
		_, err := b.Dial(ctx, func(string) { hangUp() }, func() { held <- time.Since(began) })
		require.ErrorIs(t, err, context.Canceled)
		assert.Zero(t, time.Since(began))
		assert.Equal(t, dialBackTimeout, <-held)
	})
}

func TestBroker_RelaysUntilClosed(t *testing.T) {
	var b Broker
	slave := NewListener()
	released := make(chan struct{})
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == DialBackPath {
			assert.NoError(t, b.Accept(w, r))
			return
		}
		dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("tcp", r.Host) }
		ask := func(ticket string) {
			go func() { assert.NoError(t, slave.DialBack(t.Context(), dial, ticket, "client:1")) }()
		}
		if c, err := b.Dial(r.Context(), ask, func() { close(released) }); assert.NoError(t, err) {
			assert.NoError(t, b.Relay(w, r, c))
		}
	}))
	defer master.Close()

	opening, cancel := context.WithCancel(t.Context())
	near, err := Open(opening, Get(master.Client().Transport, master.URL+Path("s-1")))
	cancel()
	require.NoError(t, err)
	defer near.Close()
	far, err := slave.Accept()
	require.NoError(t, err)
	assert.Equal(t, "client:1", far.RemoteAddr().String())
	for from, to := range map[net.Conn]net.Conn{near: far, far: near} {
		_, err = io.WriteString(from, "ping")
		require.NoError(t, err)
		got, err := io.ReadAll(io.LimitReader(to, 4))
		require.NoError(t, err)
		assert.Equal(t, "ping", string(got))
	}

	b.Close()
	<-released
	_, err = near.Read(make([]byte, 1))
	assert.ErrorIs(t, err, io.EOF)
	require.NoError(t, far.Close())
	assert.Empty(t, slave.slots)
}
