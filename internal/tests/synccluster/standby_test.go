package synccluster

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/proto/transport/uplink"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// A dialLog is the slaves' network. It records when they connected to which master.
type dialLog struct {
	transport.Network
	mu    sync.Mutex
	dials map[string][]time.Time
}

func (l *dialLog) Dial(ctx context.Context, address string) (net.Conn, error) {
	nc, err := l.Network.Dial(ctx, address)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.dials[address] = append(l.dials[address], time.Now())
	}
	return nc, err
}

func (l *dialLog) take() map[string][]time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	dials := l.dials
	l.dials = map[string][]time.Time{}
	return dials
}

func mastersWithDialLog(t *testing.T, network *memtransport.Network) (*synccluster.Cluster, *dialLog) {
	c := synccluster.New(t, network, synccluster.MemoryDir)
	c.NewMaster = func(_ int, cfg master.Config) (*master.Master, error) { return master.New(cfg) }
	t.Cleanup(c.StopAll)
	return c, &dialLog{Network: network.From("slaves"), dials: map[string][]time.Time{}}
}

// Whichever way the leader goes, its successor gets every slave without a new connection.
func TestStandby_FailoverNeedsNoDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memtransport.New()
		c, log := mastersWithDialLog(t, network)
		addresses := c.StartAll()
		custom := transport.Addresses(addresses, transport.Dialer{Network: network}, nil)
		defer custom.Close()
		const fleet = 4
		var registrations atomic.Int64
		for i := range fleet {
			executors, err := network.Listen(t.Context(), "slaves:0")
			require.NoError(t, err)
			cfg := slave.Config{WorkDir: synccluster.MemoryDir(t), Network: log, Hostname: fmt.Sprint("s", i), Runner: &isolationtest.Runner{},
				Executors: executors, Resources: resource.Must("cpus:1;mem:64")}
			cfg.Observer.Registered = func(offer.SlaveID) { registrations.Add(1) }
			if i == 0 {
				cfg.Detector = custom
			} else {
				cfg.Masters = addresses
			}
			s, err := slave.New(cfg)
			require.NoError(t, err)
			defer synccluster.Run(t, s.Run)()
		}

		check := func(name string, fault func(leader int)) (former int) {
			time.Sleep(20 * time.Second)
			log.take()
			registrations.Store(0)
			former = c.Leader()
			fault(former)
			time.Sleep(10 * time.Second)
			heir := c.Successor(former)
			require.EqualValues(t, fleet, registrations.Load(), name)
			require.Empty(t, log.take()[addresses[heir]], name)
			return former
		}
		c.Start(check("a stop", c.Stop))
		c.Start(check("a slow election", func(leader int) {
			a, b := synccluster.Host((leader+1)%3), synccluster.Host((leader+2)%3)
			network.Cut(a, b)
			c.Stop(leader)
			time.Sleep(9 * time.Second)
			network.Heal(a, b)
		}))
		check("a silent leader", func(leader int) {
			c.CutOff(leader)
			network.Cut("slaves", synccluster.Host(leader))
		})
	})
}

// followAsSlave registers, answers pings, and counts itself in connected.
func followAsSlave(link *uplink.Link, n int, connected *atomic.Int64) uplink.Attempt {
	info := offer.Slave{Hostname: fmt.Sprint("s", n), Resources: resource.Must("cpus:1")}
	program := &message.Program{Unlisted: true, Release: message.Release}
	return func(ctx context.Context, leader election.Peer, _ int) (answered bool, err error) {
		session, err := link.Connect(ctx, leader)
		if err != nil {
			return false, err
		}
		defer session.Close()
		defer context.AfterFunc(ctx, func() { _ = session.Conn.Close() })()

		var next message.Message = &message.SlaveReregister{Slave: info, Last: true, Program: program}
		if info.ID == "" {
			next = &message.SlaveRegister{Nonce: offer.UUID{1, byte(n), byte(n >> 8)}, Slave: info, Program: program}
		}
		for ; session.Conn.Send(message.Envelope{Message: next}) == nil; next = (&message.Pong{}) {
			envs, err := session.Receive(nil)
			if err != nil {
				break
			}
			if m, ok := envs[0].Message.(*message.SlaveRegistered); ok {
				info.ID = m.ID
				answered = true
				connected.Add(1)
			}
		}
		if answered {
			connected.Add(-1)
		}
		return answered, nil
	}
}

func TestStandby_SlavesReturnInTurnAfterAllMastersRestart(t *testing.T) {
	testenv.Integration(t) // slow
	const fleet = 600
	synctest.Test(t, func(t *testing.T) {
		c, log := mastersWithDialLog(t, memtransport.New())
		addresses := c.StartAll()
		c.Leader()
		var connected atomic.Int64
		for n := range fleet {
			link := uplink.New(nil, addresses, transport.Dialer{Network: log}, slog.New(slog.DiscardHandler))
			defer link.Close()
			defer synccluster.Run(t, func(ctx context.Context) error { return link.Run(ctx, followAsSlave(link, n, &connected)) })()
		}
		time.Sleep(7 * time.Second)
		require.EqualValues(t, fleet, connected.Load())

		var stopping sync.WaitGroup
		for i := range addresses {
			stopping.Go(func() { c.Stop(i) })
		}
		stopping.Wait()
		log.take()
		c.StartAll()
		restarted := time.Now()
		time.Sleep(7 * time.Second)
		require.EqualValues(t, fleet, connected.Load())

		for address, dials := range log.take() {
			early := 0
			for _, at := range dials {
				if at.Sub(restarted) < 150*time.Millisecond {
					early++
				}
			}
			require.Less(t, early, fleet/4, address)
		}
	})
}
