package transport

import (
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

// A crowd is many clients that dial a slowMaster once, at the same moment.
type crowd struct {
	sync.WaitGroup
	served atomic.Int64
}

func (m *slowMaster) crowd(t *testing.T, clients int) *crowd {
	c, d := &crowd{}, m.dialer
	d.patient = true
	for range clients {
		c.Go(func() {
			if nc, err := d.Dial(t.Context(), "master:1", Node); err == nil {
				c.served.Add(1)
				abort(nc)
			}
		})
	}
	synctest.Wait()
	return c
}

func TestMux_ServesOthersBesidePatientHellos(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slaves = 200
		m := startSlowMaster(t, 40*time.Millisecond, MuxConfig{MaxPending: 48})
		c := m.crowd(t, slaves)

		hasty := m.dialer
		hasty.Timeout = PollTimeout
		for _, p := range []Protocol{Node, Raft} {
			nc, err := hasty.Dial(t.Context(), "master:1", p)
			require.NoError(t, err, p)
			abort(nc)
		}
		require.Less(t, c.served.Load(), int64(slaves/2))

		c.Wait()
		require.EqualValues(t, slaves, c.served.Load())
	})
}

func TestMux_SpendsNothingOnAHelloWhosePatienceHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startSlowMaster(t, 80*time.Millisecond, MuxConfig{})
		c := m.crowd(t, 450)
		c.Wait()
		time.Sleep(time.Minute)
		require.InDelta(t, 375+maxPatientTurns/2, c.served.Load(), maxPatientTurns/2)
		require.Equal(t, c.served.Load(), m.handshakes.Load())
		require.Zero(t, m.mux.patient.Load())
		require.Empty(t, m.mux.patientTurns)
		require.Empty(t, m.mux.turns)
	})
}

func TestMux_BoundsThePatientQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startSlowMaster(t, 40*time.Millisecond, MuxConfig{})
		require.LessOrEqual(t, m.mux.patientLimit, int64(osfile.OpenLimit()/4))
		m.mux.patientLimit = 5

		c := m.crowd(t, 50)
		require.LessOrEqual(t, m.mux.patient.Load(), int64(5))
		c.Wait()
		require.EqualValues(t, 50, c.served.Load(), "the others take the ordinary queue")
	})
}

func TestMux_TreatsALargeHelloAsOrdinary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startSlowMaster(t, time.Second, MuxConfig{})
		m.dialer.TLS.ServerName = strings.Repeat("m", maxPatientHello)
		c := m.crowd(t, 1)
		require.Len(t, m.mux.turns, 1)
		require.Empty(t, m.mux.patientTurns)
		c.Wait()
	})
}

func TestMux_CloseEndsPatientHellos(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startSlowMaster(t, 40*time.Millisecond, MuxConfig{})
		c := m.crowd(t, 60)
		require.EqualValues(t, 60-maxPatientTurns, m.mux.patient.Load())

		began := time.Now()
		require.NoError(t, m.mux.Close())
		c.Wait()
		require.Zero(t, time.Since(began))
		require.Zero(t, c.served.Load())
	})
}

func TestPool_IsPatientOnlyAfterLosingEveryMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memtransport.New()
		ln, err := network.Listen(t.Context(), "master:1")
		require.NoError(t, err)
		defer ln.Close()
		p := NewPool(Dialer{Network: network, TLS: newAuthority(t).config(t, "slave")})
		defer p.Close()

		// handshake returns how long the slave stays connected to a master that does not answer.
		handshake := func(master func(net.Conn)) time.Duration {
			accepted := make(chan time.Time, 1)
			go func() {
				if nc, err := ln.Accept(); err == nil {
					accepted <- time.Now()
					master(nc)
				}
			}()
			_, err := p.Promote(t.Context(), "master:1")
			require.Error(t, err)
			return time.Since(<-accepted)
		}
		hang := func(net.Conn) {}
		refuse := func(nc net.Conn) { _ = nc.Close() }

		p.SetSpread(time.Second)
		require.Equal(t, 5500*time.Millisecond, handshake(hang))

		p.mu.Lock()
		p.recovering = true
		p.mu.Unlock()
		handshake(refuse)
		require.Equal(t, 32500*time.Millisecond, handshake(hang))
		require.Equal(t, 5500*time.Millisecond, handshake(hang), "a balancer may choose another master")
	})
}

func TestMux_WaitsLongerForALateHelloWhileSlavesReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startSlowMaster(t, 0, MuxConfig{})
		cutAfter := func() time.Duration {
			nc, err := m.dialer.Network.Dial(t.Context(), "master:1")
			require.NoError(t, err)
			defer nc.Close()
			began := time.Now()
			_, _ = io.Copy(io.Discard, nc)
			return time.Since(began)
		}

		m.crowd(t, 1).Wait()
		require.Equal(t, longWait, cutAfter())
		require.Equal(t, 5*time.Second, cutAfter())
	})
}

func TestPool_WaitsLongerForAnswersAfterASlowHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startSlowMaster(t, 4*time.Second, MuxConfig{})
		p := NewPool(m.dialer)
		defer p.Close()
		p.recovering = true
		defer promote(t, p, "master:1").Close()

		m.leader.hang(true)
		began := time.Now()
		_, err := p.acquire(t.Context(), "master:1", 0)
		require.ErrorContains(t, err, "no answer")
		require.Equal(t, PollTimeout+12*time.Second, time.Since(began))
	})
}
