package transport

import (
	"crypto/tls"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

// A slowMaster leads at "master:1". Its handshakes share one simulated processor.
type slowMaster struct {
	dialer     Dialer
	mux        *Mux
	leader     *fakeMaster
	handshakes atomic.Int64 // that it has spent processor time on
}

func startSlowMaster(t *testing.T, cost time.Duration, cfg MuxConfig) *slowMaster {
	ca, network := newAuthority(t), memtransport.New()
	m := &slowMaster{dialer: Dialer{Network: network, TLS: ca.config(t, "slave")}}
	m.dialer.TLS.CurvePreferences = []tls.CurveID{tls.CurveP256} // the cheapest in real time

	cfg.TLS = ca.config(t, "master")
	certificate := cfg.TLS.Certificates[0]
	cfg.TLS.Certificates = nil
	processor := make(chan struct{}, 1)
	cfg.TLS.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		const timeSlices = 10
		m.handshakes.Add(1)
		for range timeSlices {
			processor <- struct{}{}
			time.Sleep(cost / timeSlices)
			<-processor
		}
		return &certificate, nil
	}

	ln, err := network.Listen(t.Context(), "master:1")
	require.NoError(t, err)
	mux, stop := serveMux(t, ln, cfg)
	t.Cleanup(stop)
	m.mux = mux
	leader := &fakeMaster{addr: "master:1"}
	leader.tell(leader.addr)
	m.leader = leader
	go greetings(mux.Listener(Raft), Raft)
	go func() {
		nodes := mux.Listener(Node)
		for nc, err := nodes.Accept(); err == nil; nc, err = nodes.Accept() {
			go leader.serve(NewConn(nc, ConnConfig{}))
		}
	}()
	return m
}

func TestMux_WastesNoHandshakeUnderOverload(t *testing.T) {
	const fleet, cost = 250, 40 * time.Millisecond
	for name, cfg := range map[string]MuxConfig{"AllArePending": {}, "MostAreInTheBacklog": {MaxPending: 48}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := startSlowMaster(t, cost, cfg)
				deadline := time.Now().Add(fleet * cost * 3 / 2)
				var served atomic.Int64
				var slaves sync.WaitGroup
				for range fleet {
					slaves.Go(func() {
						p := NewPool(m.dialer)
						defer p.Close()
						for retry.Sleep(t.Context(), time.Second) && time.Now().Before(deadline) {
							if uplink, err := p.Promote(t.Context(), "master:1"); err == nil {
								served.Add(1)
								uplink.Close()
								return
							}
						}
					})
				}

				time.Sleep(3 * time.Second)
				replica := m.dialer
				replica.Timeout = 2 * time.Second
				nc, err := replica.Dial(t.Context(), "master:1", Raft)
				if err == nil {
					_, err = ask(nc, "vote\n")
				}
				slaves.Wait()

				require.EqualValues(t, fleet, served.Load())
				require.NoError(t, err, "an election must not wait for the slaves")
				require.EqualValues(t, fleet+1, m.handshakes.Load())
			})
		})
	}
}

func TestMux_StalledClientsDoNotKeepTheirTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startSlowMaster(t, 0, MuxConfig{})
		stalled := m.dialer
		stalled.TLS = stalled.TLS.Clone()
		stalled.TLS.VerifyConnection = func(tls.ConnectionState) error {
			<-t.Context().Done()
			return t.Context().Err()
		}
		for range 70 {
			go stalled.Dial(t.Context(), "master:1", Node)
		}
		synctest.Wait()

		m.dialer.Timeout = 100 * time.Millisecond
		nc, err := m.dialer.Dial(t.Context(), "master:1", Node)
		require.NoError(t, err)
		abort(nc)
	})
}
