package transport

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
)

// A fakeMaster answers Watch, and tells its watchers of changes.
type fakeMaster struct {
	addr    string
	network *memtransport.Network
	mux     *Mux
	ended   chan struct{}

	mu      sync.Mutex
	leader  message.Leader
	silent  bool
	conns   []*Conn
	watches int
	cluster offer.ClusterID
}

func startMaster(t *testing.T, n *memtransport.Network, addr string) *fakeMaster {
	f := &fakeMaster{addr: addr, network: n}
	f.start(t)
	return f
}

func (f *fakeMaster) start(t *testing.T) {
	ln, err := f.network.Listen(context.Background(), f.addr)
	require.NoError(t, err)
	f.mux, f.ended = NewMux(ln, MuxConfig{}), make(chan struct{})
	nodes := f.mux.Listener(Node)
	go func() { defer close(f.ended); _ = f.mux.Run(context.Background()) }()
	go func() {
		for {
			nc, err := nodes.Accept()
			if err != nil {
				return
			}
			c := NewConn(nc, ConnConfig{})
			f.mu.Lock()
			f.conns = append(f.conns, c)
			f.mu.Unlock()
			go f.serve(c)
		}
	}()
}

func (f *fakeMaster) serve(c *Conn) {
	for {
		envs, err := c.Receive(nil)
		if err != nil {
			return
		}
		f.mu.Lock()
		f.watches += len(envs)
		l := f.leader
		if !f.silent {
			_ = c.Send(f.says(l))
		}
		f.mu.Unlock()
	}
}

func (f *fakeMaster) tell(leader string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leader = message.Leader{Known: leader != "", ID: leader, Address: leader}
	for _, c := range f.conns {
		if !f.silent {
			_ = c.Send(f.says(f.leader))
		}
	}
}

// says is who leads as a master tells it: in the name of its reign if it does itself.
func (f *fakeMaster) says(l message.Leader) message.Envelope {
	e := message.Envelope{Cluster: f.cluster, Message: &l}
	if l.Address == f.addr {
		e.Reign = 1
	}
	return e
}

func (f *fakeMaster) hang(silent bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.silent = silent
}

// watched reports whether somebody is connected.
func (f *fakeMaster) watched() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.conns, func(c *Conn) bool { return c.Err() == nil })
}

func (f *fakeMaster) stop() {
	_ = f.mux.Close()
	<-f.ended
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.conns {
		_ = c.Close()
	}
	f.conns = nil
}

func (f *fakeMaster) asked() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.watches
}

func withMasters(t *testing.T, test func(t *testing.T, masters []*fakeMaster, d *AddressDetector)) {
	synctest.Test(t, func(t *testing.T) {
		n := memtransport.New()
		var masters []*fakeMaster
		var addrs []string
		for i := range 3 {
			masters = append(masters, startMaster(t, n, fmt.Sprintf("m%d:5050", i)))
			addrs = append(addrs, masters[i].addr)
		}
		d := Addresses(addrs, Dialer{Network: n}, nil)
		defer func() {
			require.NoError(t, d.Close())
			_, err := d.Detect(context.Background(), election.Peer{})
			require.ErrorIs(t, err, net.ErrClosed)
			for _, m := range masters {
				m.stop()
			}
			require.Zero(t, n.Connections())
		}()
		test(t, masters, d)
	})
}

func peer(addr string) election.Peer { return election.Peer{ID: addr, Address: addr} }

func detect(t *testing.T, d *AddressDetector, previous election.Peer) (election.Peer, time.Duration) {
	t.Helper()
	began := time.Now()
	p, err := d.Detect(context.Background(), previous)
	require.NoError(t, err)
	return p, time.Since(began)
}

func tellAll(masters []*fakeMaster, leader string) {
	for _, m := range masters {
		m.tell(leader)
	}
}

func TestAnyMasterTellsTheLeaderAndItsChanges(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		tellAll(masters, "m1:5050")
		first, took := detect(t, d, election.Peer{})
		require.Equal(t, peer("m1:5050"), first)
		require.Zero(t, took)
		time.AfterFunc(time.Hour, func() { tellAll(masters, "") })
		time.AfterFunc(time.Hour+time.Second, func() { tellAll(masters, "m2:5050") })
		next, took := detect(t, d, first)
		require.Equal(t, peer("m2:5050"), next)
		require.Equal(t, time.Hour+time.Second, took)
		total := 0
		for _, m := range masters {
			total += m.asked()
		}
		require.LessOrEqual(t, total, 2+int(longStay/checkLeader), "one watch is enough, of a master that does not lead")
	})
}

func TestTheDeathOfTheMasterThatIsWatchedIsNoticed(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		tellAll(masters, "m0:5050")
		first, _ := detect(t, d, election.Peer{})
		for range 3 { // one after the other dies and comes back
			for i, m := range masters {
				m.stop()
				other := masters[(i+1)%3].addr
				tellAll(masters, other)
				next, took := detect(t, d, first)
				require.Equal(t, peer(other), next)
				require.LessOrEqual(t, took, 400*time.Millisecond)
				first = next
				m.start(t)
			}
		}
	})
}

func TestAnAnswerIsAskedAnewAfterAFailedConnection(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		tellAll(masters, "m0:5050")
		first, _ := detect(t, d, election.Peer{})
		time.Sleep(time.Minute)
		before := masters[0].asked() + masters[1].asked() + masters[2].asked()
		same, took := detect(t, d, election.Peer{}) // the leader is the same, but freshly so
		require.Equal(t, first, same)
		require.Zero(t, took)
		require.Equal(t, before+1, masters[0].asked()+masters[1].asked()+masters[2].asked())
	})
}

// Nobody asks anew while a leader is connected, and one that hangs does not say that another has taken its place: the others must.
func TestTheSuccessorOfALeaderThatHangsIsToldByTheOthers(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		tellAll(masters, "m0:5050")
		first, _ := detect(t, d, election.Peer{})
		for range 3 { // each of those who are watched leads, and hangs
			watched := slices.IndexFunc(masters, func(m *fakeMaster) bool { return m.watched() })
			leader := masters[watched]
			tellAll(masters, leader.addr)
			if first != peer(leader.addr) {
				first, _ = detect(t, d, first)
			}
			time.Sleep(10 * time.Second)
			leader.hang(true)
			next := masters[(watched+1)%3].addr
			time.AfterFunc(2*time.Second, func() { tellAll(masters, next) })
			ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
			began := time.Now()
			successor, err := d.Detect(ctx, first)
			cancel()
			require.NoError(t, err, "nobody says who leads instead of %s", first.Address)
			require.Equal(t, peer(next), successor)
			require.Equal(t, 2*time.Second, time.Since(began))
			first = successor
			leader.hang(false)
		}
	})
}

func TestAMasterThatHangsIsLeft(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		tellAll(masters, "m0:5050")
		detect(t, d, election.Peer{})
		time.Sleep(time.Minute)
		for _, m := range masters { // hang the one that is watched, whichever it is; the others know better
			if m.asked() > 0 {
				m.hang(true)
				continue
			}
			m.tell("m2:5050")
		}
		next, took := detect(t, d, election.Peer{})
		require.Equal(t, peer("m2:5050"), next)
		require.Less(t, took, 1500*time.Millisecond)
	})
}

func TestAMasterThatKnowsNoLeaderIsLeft(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		masters[2].tell("m2:5050")
		got, took := detect(t, d, election.Peer{})
		require.Equal(t, peer("m2:5050"), got)
		require.Less(t, took, 5*time.Second)
	})
}

// told is what a gossip would say: it names masters, and never who leads.
type told []string

func (told) Detect(context.Context, election.Peer) (election.Peer, error) { panic("nobody asks it") }
func (t told) Masters() []string                                          { return t }

// Somebody who is no master, somebody who hangs and the leader of another cluster all say that they are masters. The one that leads is found behind them.
func TestHearsayIsAskedForProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memtransport.New()
		hangs, other, own := startMaster(t, n, "hangs:1"), startMaster(t, n, "other:1"), startMaster(t, n, "own:1")
		hangs.hang(true)
		other.cluster, own.cluster = "b", "a"
		other.tell("other:1")
		own.tell("own:1")
		var log bytes.Buffer
		for range 20 { // it begins with any of them
			d := Leaders(told{"nobody:1", "hangs:1", "other:1", "own:1"}, nil, Dialer{Network: n}, slog.New(slog.NewTextHandler(&log, nil)))
			d.Belong("a")
			found, took := detect(t, d, election.Peer{})
			require.Equal(t, peer("own:1"), found)
			require.Less(t, took, 2*time.Second)
			require.NoError(t, d.Close())
		}
		require.Contains(t, log.String(), `msg="ignoring a master of another cluster" master=other:1 cluster=b own=a`)

		// Whoever belongs to no cluster yet may come to any.
		d := Leaders(told{"other:1"}, nil, Dialer{Network: n}, nil)
		found, _ := detect(t, d, election.Peer{})
		require.Equal(t, peer("other:1"), found)
		require.NoError(t, d.Close())

		// At first nobody may be there.
		masters := &later{}
		d = Leaders(masters, nil, Dialer{Network: n}, nil)
		time.AfterFunc(time.Minute, func() { masters.Store(&told{"own:1"}) })
		found, took := detect(t, d, election.Peer{})
		require.Equal(t, peer("own:1"), found)
		require.Less(t, took, time.Minute+2*time.Second)
		require.NoError(t, d.Close())
		for _, m := range []*fakeMaster{hangs, other, own} {
			m.stop()
		}
		require.Nil(t, Leaders(believed{}, nil, Dialer{}, nil))
	})
}

type later struct{ atomic.Pointer[told] }

func (*later) Detect(context.Context, election.Peer) (election.Peer, error) { panic("nobody asks it") }
func (l *later) Masters() []string {
	if t := l.Load(); t != nil {
		return *t
	}
	return nil
}

type believed struct{}

func (believed) Detect(context.Context, election.Peer) (election.Peer, error) {
	return peer("x:1"), nil
}

func TestDetectEndsWithItsContext(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		_, err := d.Detect(ctx, election.Peer{})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		closed := make(chan error)
		go func() {
			_, err := d.Detect(context.Background(), election.Peer{})
			closed <- err
		}()
		time.Sleep(time.Second)
		require.NoError(t, d.Close())
		require.ErrorIs(t, <-closed, net.ErrClosed)
	})
	_, err := Addresses(nil, Dialer{}, nil).Detect(context.Background(), election.Peer{})
	require.ErrorContains(t, err, "no addresses")
}

func TestMastersThatAreDownAreNotFlooded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &counting{Network: memtransport.New()}
		d := Addresses([]string{"m0:5050", "m1:5050"}, Dialer{Network: n}, nil)
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		_, err := d.Detect(ctx, election.Peer{})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NoError(t, d.Close())
		require.Greater(t, n.dials, 60)
		require.Less(t, n.dials, 300)
	})
}

func TestALeaderIsSeldomLeftInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &counting{Network: memtransport.New()}
		leader := startMaster(t, n.Network.(*memtransport.Network), "m0:5050")
		leader.tell(leader.addr)
		d := Addresses([]string{"m0:5050", "m1:5050", "m2:5050"}, Dialer{Network: n}, nil)
		first, _ := detect(t, d, election.Peer{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_, err := d.Detect(ctx, first)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NoError(t, d.Close())
		require.Less(t, n.dials, 200)
		leader.stop()
	})
}

type counting struct {
	Network
	dials int
}

func (c *counting) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c.dials++
	return c.Network.Dial(ctx, addr)
}

// A detector stays with a new leader for some seconds, in which that one may fall silent too.
func TestAddressDetector_LeavesWatchedLeaderThatHangs(t *testing.T) {
	for range 20 { // the stay is random
		withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
			tellAll(masters, "elsewhere:5050")
			first, _ := detect(t, d, election.Peer{})
			watched := slices.IndexFunc(masters, (*fakeMaster).watched)
			tellAll(masters, masters[watched].addr)
			first, _ = detect(t, d, first)
			masters[watched].hang(true)
			next := masters[(watched+1)%3].addr
			tellAll(masters, next)
			successor, took := detect(t, d, first)
			require.Equal(t, peer(next), successor)
			require.Less(t, took, 1700*time.Millisecond)
		})
	}
}
