package uplink

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"math/big"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/delayline"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

var masterAddresses = []string{"m0:1", "m1:1", "m2:1"}

const (
	pingInterval = 15 * time.Second
	dialBudget   = 3.15 // for each slave: three masters need three connections
)

// A fleet runs real Links, TLS and Muxes in virtual time. Its masters share one simulated processor,
// and do nothing but name the leader, register and ping.
type fleet struct {
	*memtransport.Network
	t         *testing.T
	tls       *tls.Config
	spread    time.Duration
	links     []*Link
	processor chan struct{}
	cost      atomic.Int64                     // of a handshake, and of a registration
	dials     atomic.Int64                     // that reached a master
	line      atomic.Pointer[delayline.Stream] // slows new connections, unless it is nil

	mu         sync.Mutex
	masters    [3]*stubMaster
	leader     int
	reign      uint64
	registered map[uint64]int // slaves, by reign
	connectLag time.Duration  // until a slave notices that it has connected to the leader
}

type stubMaster struct {
	kill  context.CancelFunc
	hung  bool              // guarded by fleet.mu
	conns []*transport.Conn // guarded by fleet.mu
}

// withFleet calls test once every slave is connected to every master.
func withFleet(t *testing.T, slaves int, spread time.Duration, test func(*testing.T, *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{Network: memtransport.New(), t: t, tls: selfSigned(t), spread: spread, processor: make(chan struct{}, 1),
			registered: map[uint64]int{}}
		f.startMasters()

		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer time.Sleep(time.Minute) // for what is still on the line
		defer wg.Wait()
		defer cancel()
		for range slaves {
			link := New(nil, masterAddresses, transport.Dialer{Network: f, TLS: f.tls}, slog.New(slog.DiscardHandler))
			f.links = append(f.links, link)
			wg.Go(func() { link.WatchMasters(ctx, func() offer.SlaveID { return "s-1" }) })
			wg.Go(func() {
				defer link.Close()
				_ = link.Run(ctx, f.register(link))
			})
		}
		f.await(f.allHaveStandbys)
		time.Sleep(2 * spread) // no earlier dial paces the next
		test(t, f)
	})
}

func selfSigned(t *testing.T) *tls.Config {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"master"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)

	roots := x509.NewCertPool()
	roots.AddCert(leaf)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private, Leaf: leaf}},
		RootCAs: roots, ServerName: "master", CurvePreferences: []tls.CurveID{tls.CurveP256}}
}

func (f *fleet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	connect := func() (net.Conn, error) {
		nc, err := f.Network.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		f.dials.Add(1)

		f.mu.Lock()
		lag, leads := f.connectLag, addr == masterAddresses[f.leader]
		f.mu.Unlock()
		if leads && lag > 0 && !retry.Sleep(ctx, lag) {
			_ = nc.Close()
			return nil, ctx.Err()
		}
		return nc, nil
	}
	if line := f.line.Load(); line != nil {
		return line.Dial(ctx, connect)
	}
	return connect()
}

func (f *fleet) register(link *Link) Attempt {
	return func(ctx context.Context, leader election.Peer, _ int) (answered bool, _ error) {
		session, err := link.Connect(ctx, leader)
		if err != nil {
			return false, err
		}
		defer session.Close()
		defer context.AfterFunc(ctx, func() { _ = session.Conn.Close() })()

		_ = session.Conn.Send(message.Envelope{Message: &message.SlaveReregister{}}) // or Receive fails too
		for {
			envs, err := session.Receive(nil)
			if err != nil {
				return answered, err
			}
			if !answered {
				answered = true
				f.mu.Lock()
				f.registered[envs[0].Reign]++
				f.mu.Unlock()
			}
		}
	}
}

func (f *fleet) compute() {
	f.processor <- struct{}{}
	time.Sleep(time.Duration(f.cost.Load()))
	<-f.processor
}

func (f *fleet) startMasters() {
	cfg := &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		f.compute()
		return &f.tls.Certificates[0], nil
	}}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reign++
	for i, addr := range masterAddresses {
		ctx, kill := context.WithCancel(f.t.Context())
		f.masters[i] = &stubMaster{kill: kill}
		ln, err := f.Listen(ctx, addr)
		require.NoError(f.t, err)
		mux := transport.NewMux(ln, transport.MuxConfig{TLS: cfg})
		nodes := mux.Listener(transport.Node)
		go mux.Run(ctx)
		go func() {
			for nc, err := nodes.Accept(); err == nil; nc, err = nodes.Accept() {
				go f.serve(ctx, i, transport.NewConn(nc, transport.ConnConfig{}))
			}
		}()
	}
}

func (f *fleet) serve(ctx context.Context, master int, conn *transport.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	f.mu.Lock()
	f.masters[master].conns = append(f.masters[master].conns, conn)
	f.mu.Unlock()

	list := &message.Masters{Addresses: masterAddresses, PingInterval: pingInterval, Spread: f.spread}
	for envs, err := conn.Receive(nil); err == nil; envs, err = conn.Receive(nil) {
		for _, e := range envs {
			if e.Message.Kind() == message.KindWatch {
				f.send(master, conn, nil)
				continue
			}
			go func() {
				f.compute()
				f.send(master, conn, &message.SlaveRegistered{ID: "s-1", PingLimit: 5 * pingInterval, Masters: list})
				for retry.Sleep(ctx, pingInterval) {
					f.send(master, conn, &message.Ping{Connected: true, Masters: list})
				}
			}()
		}
	}
}

// send sends m as a master. For a nil m it names the leader.
func (f *fleet) send(master int, conn *transport.Conn, m message.Message) {
	f.mu.Lock()
	defer f.mu.Unlock()
	e := message.Envelope{Message: m}
	if m == nil {
		e.Message = &message.Leader{Known: true, ID: masterAddresses[f.leader], Address: masterAddresses[f.leader]}
	}
	if master == f.leader {
		e.Reign = f.reign
	}
	if !f.masters[master].hung {
		_ = conn.Send(e) // the slave may have left
	}
}

func (f *fleet) restartMasters() {
	for _, m := range f.masters {
		m.kill()
	}
	time.Sleep(time.Second)
	f.dials.Store(0)
	f.startMasters()
}

func (f *fleet) hang(master int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.masters[master].hung = true
}

func (f *fleet) elect(leader int) {
	f.mu.Lock()
	f.leader = leader
	f.reign++
	conns := [][]*transport.Conn{f.masters[0].conns, f.masters[1].conns, f.masters[2].conns}
	f.mu.Unlock()

	for master := range conns {
		for _, conn := range conns[master] {
			f.send(master, conn, nil)
		}
	}
}

func (f *fleet) allRegistered() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.registered[f.reign] >= len(f.links)
}

func (f *fleet) allHaveStandbys() bool {
	for _, link := range f.links {
		if len(link.pool.Missing(masterAddresses)) > 0 {
			return false
		}
	}
	return f.allRegistered()
}

// await returns how long the condition took to hold.
func (f *fleet) await(condition func() bool) time.Duration {
	began := time.Now()
	for !condition() {
		require.Less(f.t, time.Since(began), 10*time.Minute)
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(began)
}

func (f *fleet) dialsPerSlave() float64 { return float64(f.dials.Load()) / float64(len(f.links)) }

// The masters are far slower than their spread assumes: one handshake and one registration for every
// slave take 12.5 s.
func TestLink_RestartStaysWithinItsBudgetOfDials(t *testing.T) {
	testenv.Integration(t) // slow
	withFleet(t, 250, 450*time.Millisecond, func(t *testing.T, f *fleet) {
		f.cost.Store(int64(25 * time.Millisecond))
		f.restartMasters()
		absence := f.await(f.allRegistered)
		early := f.dialsPerSlave()
		standbys := f.await(f.allHaveStandbys)
		t.Logf("all registered after %v and %.2f dials each; all standbys after %v more and %.2f in all", absence, early, standbys, f.dialsPerSlave())

		require.LessOrEqual(t, f.dialsPerSlave(), dialBudget)
		require.Less(t, absence, 26*time.Second)
		require.Less(t, standbys, 45*time.Second)
	})
}

func TestLink_StandbysWaitOnlyAfterARestartOfALargeCluster(t *testing.T) {
	const slaves = 20
	t.Run("Large", func(t *testing.T) {
		withFleet(t, slaves, time.Second, func(t *testing.T, f *fleet) {
			f.restartMasters()
			require.Less(t, f.await(f.allRegistered), 3*time.Second)
			dials := f.dials.Load()
			time.Sleep(7 * time.Second)
			require.Equal(t, dials, f.dials.Load())
		})
	})
	t.Run("Small", func(t *testing.T) {
		withFleet(t, slaves, 0, func(t *testing.T, f *fleet) {
			f.restartMasters()
			require.Less(t, f.await(f.allRegistered), 2*time.Second)
			dials := f.dials.Load()
			time.Sleep(7 * time.Second)
			require.Greater(t, f.dials.Load(), dials)
		})
	})
}

// A far slave's handshake is slow too, and must not be taken for a master that hangs.
func TestLink_ReturnsOverASlowLine(t *testing.T) {
	withFleet(t, 5, time.Second, func(t *testing.T, f *fleet) {
		f.line.Store(delayline.NewStream(delayline.Link{Delay: 1500 * time.Millisecond}))
		f.restartMasters()
		took := f.await(f.allRegistered)
		f.await(f.allHaveStandbys)
		require.Less(t, f.dialsPerSlave(), 4.0)
		require.Less(t, took, 40*time.Second)
	})
}

// Busy hosts are slow to connect too. That is no reason to look for a leader behind NAT.
func TestLink_SlowConnectsCostNoFurtherDials(t *testing.T) {
	for name, leader := range map[string]int{"SameLeader": 0, "NewLeader": 1} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, 20, time.Second, func(t *testing.T, f *fleet) {
				f.mu.Lock()
				f.leader, f.connectLag = leader, 3*time.Second
				f.mu.Unlock()

				f.restartMasters()
				f.await(f.allHaveStandbys)
				t.Logf("%.2f dials each", f.dialsPerSlave())
				require.LessOrEqual(t, f.dialsPerSlave(), dialBudget)
			})
		})
	}
}

// Many slaves have no standby yet, so no follower can tell them of the next leader.
func TestLink_FindsASuccessorWhileStandbysWait(t *testing.T) {
	for name, c := range map[string]struct {
		fail  func(*fleet)
		limit time.Duration
	}{
		"Killed": {func(f *fleet) { f.masters[0].kill() }, 4 * time.Second},
		"Hung":   {func(f *fleet) { f.hang(0) }, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, 30, time.Second, func(t *testing.T, f *fleet) {
				f.restartMasters()
				f.await(f.allRegistered)
				time.Sleep(6 * time.Second) // longer than a detector stays with the leader

				c.fail(f)
				f.elect(1)
				require.Less(t, f.await(f.allRegistered), c.limit)
			})
		})
	}
}

func TestLink_ReturnsBesideAHungMaster(t *testing.T) {
	withFleet(t, 30, time.Second, func(t *testing.T, f *fleet) {
		f.restartMasters()
		f.hang(1)
		require.Less(t, f.await(f.allRegistered), 10*time.Second)
	})
}
