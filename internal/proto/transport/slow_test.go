package transport

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/delayline"
)

// A farNetwork reaches the masters through a slow line. Addresses that it does not list drop packets.
type farNetwork struct {
	Network
	line   *delayline.Stream
	routes map[string]string
}

func (n farNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	to, ok := n.routes[addr]
	if !ok {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return n.line.Dial(ctx, func() (net.Conn, error) { return n.Network.Dial(ctx, to) })
}

// serveWatches plays masters of which the first leads.
func serveWatches(t *testing.T, network Network, masters ...string) {
	for _, addr := range masters {
		ln, err := network.Listen(t.Context(), addr)
		require.NoError(t, err)
		mux := NewMux(ln, MuxConfig{})
		nodes := mux.Listener(Node)
		go mux.Run(t.Context())
		answer := message.Envelope{Message: &message.Leader{Known: true, Address: masters[0]}}
		if addr == masters[0] {
			answer.Reign = 1
		}
		go func() {
			for nc, err := nodes.Accept(); err == nil; nc, err = nodes.Accept() {
				go func() {
					conn := NewConn(nc, ConnConfig{})
					defer conn.Close()
					for _, err := conn.Receive(nil); err == nil; _, err = conn.Receive(nil) {
						_ = conn.Send(answer)
					}
				}()
			}
		}()
	}
}

func TestAddressDetector_ReachesTheLeader(t *testing.T) {
	for name, c := range map[string]struct {
		delay  time.Duration
		listed []string
		routes map[string]string
		via    string // empty if there is no way
	}{
		"a round trip of 3 s": {1500 * time.Millisecond, []string{"a:1", "b:1"}, map[string]string{"a:1": "a:1", "b:1": "b:1"}, "a:1"},
		"beside dead masters": {300 * time.Millisecond, []string{"x:1", "y:1", "a:1"}, map[string]string{"a:1": "a:1"}, "a:1"},
		"behind NAT":          {time.Millisecond, []string{"nat:1"}, map[string]string{"nat:1": "a:1"}, "nat:1"},
		"forwarded ports":     {300 * time.Millisecond, []string{"nat:1", "nat:2"}, map[string]string{"nat:1": "b:1", "nat:2": "a:1"}, "nat:2"},
		"only a follower":     {time.Millisecond, []string{"nat:1"}, map[string]string{"nat:1": "b:1"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Minute) // for what is still on the line
				memory := memtransport.New()
				serveWatches(t, memory, "a:1", "b:1")
				d := Dialer{Network: farNetwork{memory, delayline.NewStream(delayline.Link{Delay: c.delay}), c.routes}}
				detector := Addresses(c.listed, d, nil)
				defer detector.Close()
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				leader, err := detector.Detect(ctx, election.Peer{})
				require.NoError(t, err)

				d.Network = detector.Network()
				nc, err := d.DialLeader(ctx, detector, leader)
				if c.via == "" {
					require.ErrorContains(t, err, "--advertise")
					return
				}
				require.NoError(t, err)
				defer nc.Close()
				require.Equal(t, "a:1", nc.RemoteAddr().String())
				require.Equal(t, c.via, detector.Route(leader.Address))

				detector.Pool().Keep([]string{leader.Address})
				detector.Pool().Open([]string{leader.Address}) // behind NAT, a standby's dial hangs
				uplink, err := detector.Pool().Promote(t.Context(), leader.Address)
				require.NoError(t, err)
				defer uplink.Close()
				require.Equal(t, "a:1", uplink.Conn.RemoteAddr().String())
			})
		})
	}
}

func TestPool_FindsADetourOnceTheDirectRouteFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // for what is still on the line
		memory := memtransport.New()
		serveWatches(t, memory, "a:1")
		routes := map[string]string{"nat:1": "a:1", "a:1": "a:1"}
		line := delayline.NewStream(delayline.Link{Delay: time.Millisecond})
		detector := Addresses([]string{"nat:1"}, Dialer{Network: farNetwork{memory, line, routes}}, nil)
		defer detector.Close()
		detect(t, detector, election.Peer{})

		p := detector.Pool()
		standby, err := p.acquire(t.Context(), "a:1", 0)
		require.NoError(t, err)
		standby.release()
		synctest.Wait()
		delete(routes, "a:1")
		p.recovering = true

		_, err = p.Promote(t.Context(), "a:1")
		require.ErrorIs(t, err, context.DeadlineExceeded, "the known route comes first")
		promote(t, p, "a:1").Close()
		require.Equal(t, "nat:1", detector.Route("a:1"))
	})
}
