package master

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net/http/httptest"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/internal/core/poolcore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/master/internal/credentials"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// A recordingProvider makes nothing, and passes its requests on.
type recordingProvider chan pool.Request

func (recordingProvider) List(context.Context, pool.Scope) ([]pool.Machine, error) { return nil, nil }
func (recordingProvider) Delete(context.Context, pool.Scope, pool.Machine) error   { return nil }
func (p recordingProvider) Create(_ context.Context, r pool.Request) (pool.Machine, error) {
	p <- r
	return pool.Machine{Key: r.Key, ID: "i"}, nil
}

func withAuthority(t *testing.T, do func(*testing.T, *Master, recordingProvider)) {
	synctest.Test(t, func(t *testing.T) {
		dir, provider := t.TempDir(), make(recordingProvider, 8)
		_, err := ca.Found(dir, ca.Subject{Principal: "master", Groups: []string{"master"}, Hosts: []string{"m1"}, Lifetime: 1000 * time.Hour}, "m1:5050", nil)
		require.NoError(t, err)
		id, err := ca.Open(dir, nil)
		require.NoError(t, err)
		m, err := New(Config{Election: election.Standalone(), Listen: "m1:5050", Network: memtransport.New(), TLS: id.TLS(), TLSDomain: ca.Domain,
			Providers: map[string]pool.Provider{"x": provider}})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- m.Run(ctx) }()
		defer func() {
			cancel()
			require.NoError(t, <-done)
		}()
		synctest.Wait()
		awaitUpkeep()
		do(t, m, provider)
	})
}

func newCSR(t *testing.T) []byte {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	require.NoError(t, err)
	return csr
}

func TestPools_TokenAdmitsOneSlave(t *testing.T) {
	withAuthority(t, func(t *testing.T, m *Master, provider recordingProvider) {
		require.NoError(t, m.SetPool(t.Context(), pool.Pool{Name: "p", Provider: "x", Min: 1, Max: 1, Types: []pool.Type{{Name: "a", Resources: "cpus:1;mem:64"}}}))
		request, r := <-provider, httptest.NewRequest("POST", "https://m1:5050/", nil)
		answer, err := m.credentials.Join(r, ca.Request{Token: request.JoinToken, CSR: newCSR(t)})
		require.NoError(t, err)
		leaf, err := x509.ParseCertificate(answer.Chain[0])
		require.NoError(t, err)
		var h ca.Holder
		items.Get(m.items.Current(), items.HolderKind, leaf.Subject.SerialNumber, &h)
		assert.Equal(t, ca.Subject{ID: h.ID, Principal: "pool.p", Groups: []string{"slave"}, Lifetime: 24 * time.Hour}, h.Subject)
		_, err = m.credentials.Join(r, ca.Request{Token: request.JoinToken, CSR: newCSR(t)})
		require.ErrorContains(t, err, "used up")

		// With half of the list revoked, the certificate is refused without being listed.
		m.fillRevocations(t, ca.MaxRevoked/2-1, time.Now().Add(time.Hour))
		other := h
		other.ID = "ffffffffffffffff"
		require.NoError(t, m.items.Change(t.Context(), items.Put(items.HolderKind, other.ID, 0, other)))
		m.markGone(t, m.admit(t, other.ID))
		chains, err := m.identity.VerifyClient([]*x509.Certificate{leaf})
		require.NoError(t, err)
		r.TLS = &tls.ConnectionState{PeerCertificates: chains[0], VerifiedChains: chains, HandshakeComplete: true}
		r = r.WithContext(m.access.checker.Context(t.Context(), access.Principal{Name: h.Principal, Credential: credentials.CertificatePrefix + h.ID}, "", ""))
		_, err = m.credentials.Renew(r, ca.Request{CSR: newCSR(t)})
		require.NoError(t, err)
		m.markGone(t, m.admit(t, h.ID))
		_, err = m.credentials.Renew(r, ca.Request{CSR: newCSR(t)})
		require.ErrorContains(t, err, "has been revoked")
		state, _ := m.identity.State()
		assert.Len(t, state.Revoked, ca.MaxRevoked/2)
		assert.Contains(t, state.Revoked, other.ID)
	})
}

func TestPools_Fixture(t *testing.T) {
	text, err := os.ReadFile("testdata/pools-v1.json")
	require.NoError(t, err)
	var stored []struct {
		Kind, Key string
		Value     json.RawMessage
	}
	require.NoError(t, json.Unmarshal(text, &stored))
	withAuthority(t, func(t *testing.T, m *Master, _ recordingProvider) {
		for _, it := range stored {
			require.NoError(t, m.items.Change(t.Context(), registry.ItemChange{Kind: it.Kind, Key: it.Key, Value: it.Value}))
		}
		core, err := poolcore.New(time.Now(), poolcore.Config{Cluster: "c", Reign: 2, Items: m.items.Current()})
		require.NoError(t, err)
		st := core.Statuses(time.Now())[0]
		again, _ := json.Marshal(st.Pool)
		assert.JSONEq(t, string(stored[0].Value), string(again))
		assert.True(t, st.Paused)
		assert.Equal(t, 45*time.Second, core.Horizon())
		assert.Equal(t, "cpus:7;mem:7000", st.Types[0].Resources)
		assert.Contains(t, core.Slaves(), offer.SlaveID("s-2"))
		assert.InDelta(t, 26, st.Cost, 0.01)
		assert.Equal(t, []string{"i-2", "deleting", "second", "was idle"}, []string{st.Machines[0].ID, string(st.Machines[0].State), st.Machines[0].Added, st.Machines[0].Kept})

		create := core.Step(time.Now(), poolcore.Listed{Pool: "p"})[0].(poolcore.Create)
		assert.Equal(t, "00ff", create.Pin)
		assert.Equal(t, []string{"m1:5050"}, create.Request.Masters)
		assert.Equal(t, "meros.pool:p;meros.machine:m0000abcd-0000000000000001;meros.reclaimable:true;arch:arm64", create.Request.Attributes)

		// Only the machine whose stored digest is that of its type teaches the type's size.
		core.Step(time.Now(), poolcore.Surveyed{Survey: &mastercore.Survey{Forecast: &planner.Forecast{}, PoolSlaves: []mastercore.PoolSlave{
			{ID: "s-3", Present: true, Size: resource.Must("cpus:6;mem:6000")}, {ID: "s-4", Present: true, Size: resource.Must("cpus:1;mem:1000")}}}})
		assert.Equal(t, "cpus:6;mem:6000", core.Statuses(time.Now())[0].Types[0].Resources)
	})
}
