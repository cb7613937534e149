//go:build soak

package master_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
)

// A joiningProvider's machines are test slaves that get a certificate with their join token.
type joiningProvider struct {
	t       *testing.T
	master  *master.Master
	network transport.Network
	roots   *x509.CertPool
	slaves  sync.Map // by key, each a *synccluster.Process
}

func (*joiningProvider) List(context.Context, pool.Scope) ([]pool.Machine, error) { return nil, nil }

func (p *joiningProvider) Create(_ context.Context, r pool.Request) (pool.Machine, error) {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // a failure shows in the join
	csr, _ := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	body, _ := json.Marshal(ca.Request{Token: r.JoinToken, CSR: csr})
	w, join := httptest.NewRecorder(), httptest.NewRequest("POST", "https://m1:5050"+ca.JoinPath, bytes.NewReader(body))
	join.Header.Set("Content-Type", "application/json")
	p.master.Handler().ServeHTTP(w, join)
	var answer struct{ Chain [][]byte }
	if json.Unmarshal(w.Body.Bytes(), &answer) != nil || answer.Chain == nil {
		return pool.Machine{}, fmt.Errorf("join: %s", w.Body)
	}
	s := newSlave(p.t, p.network, r.Key, r.Masters...)
	s.attributes, _ = offer.ParseAttributes(r.Attributes)
	s.tls = &tls.Config{RootCAs: p.roots, Certificates: []tls.Certificate{{Certificate: answer.Chain, PrivateKey: key}}}
	p.slaves.Store(r.Key, synccluster.Start(p.t.Context(), func(ctx context.Context) error { s.run(ctx); return nil }))
	return pool.Machine{Key: r.Key, ID: r.Key}, nil
}

func (p *joiningProvider) Delete(_ context.Context, _ pool.Scope, m pool.Machine) error {
	if s, ok := p.slaves.LoadAndDelete(m.Key); ok {
		return s.(*synccluster.Process).Stop()
	}
	return nil
}

// 10,000 machines come and go on a master with the built-in CA. At 2,400 a day, pools reach their half
// of the list of revoked certificates.
func TestPools_ChurnLeavesTheRegistryBounded(t *testing.T) {
	const waves, each = 100, 100 // one wave an hour
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		_, err := ca.Found(dir, ca.Subject{Principal: "master", Groups: []string{"master"}, Hosts: []string{"m1"}, Lifetime: 1000 * time.Hour}, "m1:5050", nil)
		require.NoError(t, err)
		id, err := ca.Open(dir, nil)
		require.NoError(t, err)
		p := &joiningProvider{t: t, network: memtransport.New(), roots: id.TLS().RootCAs}
		m, err := master.New(master.Config{Election: election.Standalone(), Listen: "m1:5050", Network: p.network, TLS: id.TLS(), TLSDomain: ca.Domain,
			Providers: map[string]pool.Provider{"x": p}})
		require.NoError(t, err)
		p.master = m
		run := synccluster.Start(t.Context(), m.Run)
		defer func() { require.NoError(t, run.Stop()) }()
		time.Sleep(time.Second)

		resize := func(n int) {
			require.NoError(t, m.SetPool(t.Context(), pool.Pool{Name: "p", Provider: "x", Min: n, Max: each, IdleTime: time.Second,
				Types: []pool.Type{{Name: "a", Resources: "cpus:4;mem:4096"}}}))
			for began := time.Now(); ; time.Sleep(time.Second) {
				pools, err := m.Pools(t.Context())
				require.NoError(t, err)
				states := map[pool.State]int{}
				for _, machine := range pools[0].Machines {
					states[machine.State]++
				}
				if states[pool.Idle] == n && len(pools[0].Machines) == n {
					return
				}
				require.Less(t, time.Since(began), time.Minute, "%v, at %v with machines %v", pools[0].Message, time.Now(), states)
			}
		}
		var mostSlaves, mostItems, mostRevoked int
		for range waves {
			next := time.After(time.Hour)
			resize(each)
			resize(0)
			require.NoError(t, m.DeletePool(t.Context(), "p", pool.IfEmpty)) // no surveys while it waits
			slaves, items := m.Registered()
			state, _ := id.State()
			mostSlaves, mostItems, mostRevoked = max(mostSlaves, slaves), max(mostItems, items), max(mostRevoked, len(state.Revoked))
			<-next
		}
		// A gone slave stays for a day, and the record of its certificate for two.
		require.InDelta(t, 25*each, mostSlaves, each)
		require.InDelta(t, 49*each, mostItems, 2*each)
		require.Equal(t, ca.MaxRevoked/2, mostRevoked)
	})
}
