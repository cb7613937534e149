package transport

import (
	"crypto/tls"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
)

func openStandby(p *Pool, addresses ...string) {
	p.Keep(addresses)
	p.Open(addresses)
	synctest.Wait()
}

func promote(t *testing.T, p *Pool, addr string) *Uplink {
	t.Helper()
	uplink, err := p.Promote(t.Context(), addr)
	require.NoError(t, err)
	return uplink
}

func (f *fakeMaster) accepted() []*Conn {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.conns
}

func TestPool_PromotesTheStandbyWhenItsMasterIsReady(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		m := masters[0]
		openStandby(d.Pool(), m.addr)
		time.AfterFunc(time.Second, func() { m.tell(m.addr) })
		uplink := promote(t, d.Pool(), m.addr)
		defer uplink.Close()
		require.Len(t, m.accepted(), 1)

		m.tell(m.addr) // a late answer is no redirect
		ping := message.Envelope{Reign: 1, Message: &message.Ping{}}
		require.NoError(t, m.accepted()[0].Send(ping))
		envs, err := uplink.Receive(nil)
		require.NoError(t, err)
		require.Equal(t, []message.Envelope{ping}, envs)

		m.tell("")
		_, err = uplink.Receive(nil)
		require.ErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonNotLeader})
	})
}

// The old leader names its successor, which may not have heard of its own election yet.
func TestPool_RedialsOnlyAtAMastersSecondRefusal(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		m, p := masters[0], d.Pool()
		m.tell("old:1")
		openStandby(p, m.addr)
		refuse := func() {
			_, err := p.Promote(t.Context(), m.addr)
			require.ErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonNotLeader})
		}

		refuse()
		masters[1].tell(masters[1].addr)
		promote(t, p, masters[1].addr).Close() // which ends that failover
		refuse()
		require.Empty(t, p.Missing([]string{m.addr}), "the standby stays open")
		refuse()
		require.Len(t, m.accepted(), 1)

		m.tell(m.addr)
		promote(t, p, m.addr).Close()
		require.Len(t, m.accepted(), 2, "a load balancer may choose another master")
	})
}

func TestPool_ReplacesASilentWatchButLeavesAnUplinkOpen(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		m, p := masters[0], d.Pool()
		m.tell(m.addr)
		openStandby(p, m.addr)
		time.Sleep(time.Hour)
		m.hang(true)
		_, err := p.Promote(t.Context(), m.addr)
		require.ErrorContains(t, err, "no answer in 2s")

		m.hang(false)
		uplink := promote(t, p, m.addr)
		defer uplink.Close()
		require.Len(t, m.accepted(), 2)

		m.hang(true)
		p.Report([]string{m.addr}, "s-1")
		time.Sleep(PollTimeout + time.Second)
		p.Report([]string{m.addr}, "s-1")
		require.Len(t, m.accepted(), 3)
		require.NoError(t, uplink.Conn.Err())
	})
}

func TestPool_ClosesTheStandbyOfARemovedMaster(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		openStandby(d.Pool(), masters[0].addr, masters[1].addr)
		openStandby(d.Pool(), masters[1].addr)
		require.False(t, masters[0].watched())
		require.True(t, masters[1].watched())
	})
}

func TestPool_ReportsDoNotHoldTheDetectorAtAMasterWithoutALeader(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		tellAll(masters, "old:1")
		detect(t, d, election.Peer{})
		for _, m := range masters {
			if m.watched() {
				m.tell("")
			} else {
				m.tell("new:1")
			}
		}
		d.Pool().Keep(d.Addresses())
		go func() {
			for n := 0; n < 20 && retry.Sleep(t.Context(), PollInterval); n++ {
				d.Pool().Report(d.Addresses(), "s-1")
			}
		}()
		_, took := detect(t, d, peer("old:1"))
		require.Less(t, took, lostFor+time.Second)
	})
}

func TestPool_PromotesNoWatchOfAnEarlierCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, network := newAuthority(t), memtransport.New()
		ln, err := network.Listen(t.Context(), "master:1")
		require.NoError(t, err)
		mux := NewMux(ln, MuxConfig{TLS: ca.config(t, "master")})
		nodes := mux.Listener(Node)
		go mux.Run(t.Context())
		m := &fakeMaster{addr: "master:1"}
		m.tell(m.addr)
		principals := make(chan string, 10)
		go func() {
			for nc, err := nodes.Accept(); err == nil; nc, err = nodes.Accept() {
				principals <- principalOf(nc)
				go m.serve(NewConn(nc, ConnConfig{}))
			}
		}()
		own := ca.config(t, "first")
		p := NewPool(Dialer{Network: network, TLS: own})
		defer p.Close()

		openStandby(p, m.addr)
		require.Equal(t, "first", <-principals)
		own.Certificates = ca.config(t, "renewed").Certificates
		promote(t, p, m.addr).Close()
		require.Len(t, principals, 1)
		require.Equal(t, "renewed", <-principals)

		openStandby(p, m.addr)
		time.Sleep(2 * time.Hour) // all certificates expire
		_, err = p.Promote(t.Context(), m.addr)
		require.ErrorAs(t, err, new(*tls.CertificateVerificationError))
	})
}

func TestPool_BacksOffOnlyFromAnOverloadedMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memtransport.New()
		for addr, patience := range map[string]time.Duration{"overloaded:1": time.Second, "refusing:1": time.Millisecond} {
			ln, err := network.Listen(t.Context(), addr)
			require.NoError(t, err)
			defer ln.Close()
			go func() {
				for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
					time.AfterFunc(patience, func() { _ = nc.Close() }) // as a full Mux does
				}
			}()
		}
		p := NewPool(Dialer{Network: network, TLS: newAuthority(t).config(t, "slave")})
		defer p.Close()
		p.SetSpread(time.Second)

		meanInterval := func(addr string) time.Duration {
			const dials = 200
			began := time.Now()
			for range dials {
				_, err := p.Promote(t.Context(), addr)
				require.Error(t, err)
			}
			return time.Since(began) / dials
		}
		require.Less(t, meanInterval("down:1"), time.Second)
		require.InDelta(t, 2, meanInterval("overloaded:1").Seconds(), 0.25, "a longer wait would outlast the leader's")
		require.InDelta(t, 1, meanInterval("refusing:1").Seconds(), 0.25)
	})
}

func TestPool_DialsOneMasterAtATimeExceptTheLeader(t *testing.T) {
	const spread = 30 * time.Second
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		p, all := d.Pool(), d.Addresses()
		p.SetSpread(spread)
		openStandby(p, "down:1")
		openStandby(p, all...)
		require.Equal(t, all[1:], p.Missing(all), "a master that is down costs no turn")

		time.Sleep(2 * spread)
		openStandby(p, all...)
		require.Equal(t, all[2:], p.Missing(all))

		masters[2].tell(all[2])
		began := time.Now()
		promote(t, p, all[2]).Close()
		require.Zero(t, time.Since(began))
	})
}

func TestPool_OpensAllStandbysOfARegisteredSlave(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		p, all := d.Pool(), d.Addresses()
		p.SetSpread(30 * time.Second)
		masters[0].tell(all[0])
		uplink := promote(t, p, all[0])
		defer uplink.Close()

		openStandby(p, all...)
		require.Empty(t, p.Missing(all))
	})
}

func TestPool_FinishesAHandshakeThatHasBegun(t *testing.T) {
	for _, cost := range []time.Duration{time.Second, 8 * time.Second} {
		t.Run(cost.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := startSlowMaster(t, cost, MuxConfig{})
				d := Addresses([]string{"master:1"}, m.dialer, nil)
				defer d.Close()
				d.Pool().SetSpread(30 * time.Second)

				openStandby(d.Pool(), "master:1")
				promote(t, d.Pool(), "master:1").Close()
				require.EqualValues(t, 1, m.handshakes.Load())
			})
		})
	}
}

// A leader answers and dies, and the slave promotes the watch just as its reader finds the end.
func TestPool_PromotionBesideAFailedReadDoesNotHang(t *testing.T) {
	network := memtransport.New()
	m := startMaster(t, network, "m:5050")
	defer m.stop()
	m.tell(m.addr)

	for round := range 20 {
		p := NewPool(Dialer{Network: network})
		w, err := p.acquire(t.Context(), m.addr, freshFor)
		require.NoError(t, err)

		// A mutex with starved waiters serves them in order: the reader's first step, the
		// promotion, the reader's second step. The pauses only make that order likely.
		const starve = 2 * time.Millisecond
		promoted := make(chan *Uplink)
		p.mu.Lock()
		m.mu.Lock()
		_ = m.conns[round].Close()
		m.mu.Unlock()
		time.Sleep(starve)
		go func() {
			uplink, _ := w.promote()
			promoted <- uplink
		}()
		time.Sleep(starve)
		p.mu.Unlock()
		p.mu.Lock()
		time.Sleep(starve)
		p.mu.Unlock()

		if uplink := <-promoted; uplink != nil {
			select {
			case <-uplink.first:
			case <-time.After(10 * time.Second):
				t.Fatal("the uplink waits for a reader that has ended")
			}
			uplink.Close()
		}
		w.release()
		p.Close()
	}
}
