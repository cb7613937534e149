package master

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
)

func holderID(cert tls.Certificate) string { return cert.Leaf.Subject.SerialNumber }

func (m datedMaster) isListed(cert tls.Certificate) bool {
	state, _ := m.identity.State()
	_, listed := state.Revoked[holderID(cert)]
	return listed
}

// connect begins a long poll, as a running node does.
func (m datedMaster) connect(cert tls.Certificate) (isOpen func() bool) {
	dialer := transport.Dialer{Network: m.cfg.Network, TLS: &tls.Config{RootCAs: m.cfg.TLS.RootCAs, Certificates: []tls.Certificate{cert}}}
	nc, err := dialer.Dial(m.t.Context(), "m1:5050", transport.HTTP)
	require.NoError(m.t, err)
	_, err = fmt.Fprintf(nc, "GET %s?after=%d HTTP/1.1\r\nHost: m1:5050\r\n\r\n", ca.TrustPath, int64(math.MaxInt64))
	require.NoError(m.t, err)
	var closed atomic.Bool
	go func() {
		defer nc.Close()
		_, _ = io.Copy(io.Discard, nc)
		closed.Store(true)
	}()
	synctest.Wait()
	return func() bool { return !closed.Load() }
}

func TestGoneSlave_IsRevokedOnce(t *testing.T) {
	leadOnDay(t, t.TempDir(), 0, func(t *testing.T, m datedMaster) {
		slave := m.join("slave")
		// Both are gone, and past their grace, before the upkeep has stored their certificate.
		for range 2 {
			m.mustCommit(t, &registry.MarkGone{ID: m.admit(t, holderID(slave)), At: time.Now().Add(-time.Minute)})
		}
		awaitUpkeep()
		require.True(t, m.isListed(slave))
		commands := m.fsm.view().Header().Commands
		awaitUpkeep()
		require.Equal(t, commands, m.fsm.view().Header().Commands)
	})
}

func TestGoneSlave_IsRefusedWithoutTheList(t *testing.T) {
	dir := t.TempDir()
	var slave tls.Certificate
	leadOnDay(t, dir, 0, func(t *testing.T, m datedMaster) {
		m.fillRevocations(t, ca.MaxRevoked/2, time.Now().Add(30*oneDay))
		slave = m.join("slave")
		node := m.join("slave", "framework")
		slaveOpen, nodeOpen := m.connect(slave), m.connect(node)
		m.markGone(t, m.admit(t, holderID(slave)))
		require.False(t, m.isListed(slave))
		require.False(t, slaveOpen())
		require.True(t, nodeOpen())

		m.markGone(t, m.admit(t, holderID(node)))
		require.True(t, m.isListed(node), "it has a further group")
	})
	leadOnDay(t, dir, 1, func(t *testing.T, m datedMaster) {
		require.Regexp(t, "^401.*certificate_revoked", m.post(slave, "/api/v1", nil))
		require.Regexp(t, "^401", m.renew(slave))
		require.NoError(t, m.RotateCA(t.Context()))
		require.NotContains(t, m.RetireCA(t.Context(), false).Error(), holderID(slave))
		require.NoError(t, m.RevokeCertificate(t.Context(), holderID(slave)))
		require.True(t, m.isListed(slave), "an operator can still list it")
	})
}

func TestGoneSlave_CannotRepeatItsJoin(t *testing.T) {
	leadOnDay(t, t.TempDir(), 0, func(t *testing.T, m datedMaster) {
		m.fillRevocations(t, ca.MaxRevoked/2, time.Now().Add(oneDay))
		token, err := m.CreateToken(t.Context(), pki.TokenSpec{Join: true, Principal: "pool.p", Groups: []string{"slave"}, CertLifetime: oneDay})
		require.NoError(t, err)
		r, in := httptest.NewRequest("POST", "https://m1:5050/", nil), ca.Request{Token: token.Token, CSR: newCSR(t)}
		answer, err := m.credentials.Join(r, in)
		require.NoError(t, err)
		leaf, err := x509.ParseCertificate(answer.Chain[0])
		require.NoError(t, err)
		m.markGone(t, m.admit(t, leaf.Subject.SerialNumber))
		_, err = m.credentials.Join(r, in)
		require.ErrorContains(t, err, "used before")
	})
}

func TestRevocations_KeepRoomForTheOperator(t *testing.T) {
	leadOnDay(t, t.TempDir(), 0, func(t *testing.T, m datedMaster) {
		m.fillRevocations(t, ca.MaxRevoked-100, time.Now().Add(oneDay))
		node, person := m.join("slave", "framework"), m.join("viewer")
		m.markGone(t, m.admit(t, holderID(node)))
		require.False(t, m.isListed(node))
		require.Regexp(t, "^401.*revoked", m.post(node, "/api/v1", nil))
		require.Contains(t, m.listed(), "revocations-full cluster")
		require.NoError(t, m.RevokeCertificate(t.Context(), holderID(person)))

		m.fillRevocations(t, ca.MaxRevoked/2, time.Now().Add(oneDay))
		awaitPruning()
		require.True(t, m.isListed(node), "once there is room")
		require.NotContains(t, m.listed(), "revocations-full cluster")
	})
}

func TestRevocations_ArePrunedWhileOneFails(t *testing.T) {
	testenv.Integration(t) // slow
	dir := t.TempDir()
	var removed tls.Certificate
	leadOnDay(t, dir, 0, func(t *testing.T, m datedMaster) {
		m.fillRevocations(t, ca.MaxRevoked, time.Now().Add(oneDay))
		removed = m.join("slave")
		h := ca.Holder{Subject: ca.Subject{ID: holderID(removed), Groups: []string{"master"}}, Address: "m2:5050", Expires: removed.Leaf.NotAfter}
		require.NoError(t, m.items.Change(t.Context(), items.Put(items.HolderKind, h.ID, registry.AnyVersion, h),
			registry.ItemChange{Kind: "removal", Key: "id-2", Value: []byte(h.Address)}))
		time.Sleep(time.Minute)
		problems := m.listed()
		assert.Equal(t, offer.SeverityCritical, problems["revocations-full cluster"].Severity)
		assert.Contains(t, problems["credential-upkeep-failing cluster"].Message, "3000 certificates are revoked")
	})
	leadOnDay(t, dir, 2, func(t *testing.T, m datedMaster) {
		require.True(t, m.isListed(removed))
		require.NotContains(t, m.listed(), "revocations-full cluster")
	})
}

// This is the advice of the problem revocations-full.
func TestRevocations_EndWithTheirCA(t *testing.T) {
	leadOnDay(t, t.TempDir(), 0, func(t *testing.T, m datedMaster) {
		m.fillRevocations(t, ca.MaxRevoked-2, time.Now().Add(oneDay))
		earlier := m.join("viewer")
		require.NoError(t, m.RotateCA(t.Context()))
		later := m.join("viewer")
		for _, cert := range []tls.Certificate{earlier, later, later} {
			require.NoError(t, m.RevokeCertificate(t.Context(), holderID(cert)))
		}
		require.NoError(t, m.RetireCA(t.Context(), true))
		awaitPruning()
		require.False(t, m.isListed(earlier))
		require.True(t, m.isListed(later))
	})
}

func TestDepartedSlave_DoesNotHoldUpRetirement(t *testing.T) {
	leadOnDay(t, t.TempDir(), 0, func(t *testing.T, m datedMaster) {
		left, pruned, unreachable, back := m.join("slave"), m.join("slave"), m.join("slave"), m.join("slave")
		scheduler := m.join("slave", "framework")
		for _, cert := range []tls.Certificate{left, back, scheduler} {
			m.mustCommit(t, &registry.RemoveSlave{ID: m.admit(t, holderID(cert))})
		}
		m.admit(t, holderID(back))
		m.connect(scheduler)
		m.mustCommit(t, &registry.MarkUnreachable{ID: m.admit(t, holderID(unreachable)), At: time.Now()})
		id := m.admit(t, holderID(pruned))
		m.mustCommit(t, &registry.MarkUnreachable{ID: id, At: time.Now()})
		m.mustCommit(t, &registry.PruneSlaves{IDs: []offer.SlaveID{id}})
		awaitUpkeep()

		require.NoError(t, m.RotateCA(t.Context()))
		err := m.RetireCA(t.Context(), false)
		require.ErrorContains(t, err, "locked out: 4,", "these three and the master")
		for _, cert := range []tls.Certificate{unreachable, back, scheduler} {
			require.ErrorContains(t, err, holderID(cert))
		}
		require.Regexp(t, "^200", m.renew(pruned), "it may return")
	})
}

func TestDepartedSlave_CostsAScrapeNothing(t *testing.T) {
	leadOnDay(t, t.TempDir(), 0, func(t *testing.T, m datedMaster) {
		renewing, unused := m.join("slave"), m.join("slave")
		m.mustCommit(t, &registry.RemoveSlave{ID: m.admit(t, holderID(renewing))})
		scrape := func() {
			require.NoError(t, m.items.Change(t.Context(), items.Put("example", "", registry.AnyVersion, 1)))
			m.listed()
		}
		fresh := testing.AllocsPerRun(3, scrape)
		const departed = 2000
		var holders []registry.ItemChange
		for i := range departed {
			h := ca.Holder{Subject: ca.SubjectOf(unused.Leaf), Expires: unused.Leaf.NotAfter}
			h.ID = fmt.Sprintf("%016x", i)
			holders = append(holders, items.Put(items.HolderKind, h.ID, 0, h))
			m.credentials.NoteSlave(offer.SlaveID(fmt.Sprint("s-", 100+i)), h.ID)
		}
		require.NoError(t, m.items.ChangeInBatches(t.Context(), holders))
		assert.Less(t, testing.AllocsPerRun(3, scrape)-fresh, float64(departed/2), "allocations")

		require.Regexp(t, "^200", m.renew(renewing))
		time.Sleep(time.Minute)
		problems := m.credentials.WithHolders(nil)
		require.Len(t, problems, 1, "only one has never registered")
		require.Equal(t, holderID(unused), problems[0].Subject)
	})
}
