package master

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
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/runclock"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

const oneDay = 24 * time.Hour

// A datedMaster is a secured master that runs by a clock of the test's choice.
type datedMaster struct {
	*Master
	t *testing.T
}

// leadOnDay runs the master of dir for a few seconds, on a day after the start of 2000.
func leadOnDay(t *testing.T, dir string, day time.Duration, do func(*testing.T, datedMaster)) {
	synctest.Test(t, func(t *testing.T) {
		credentials := filepath.Join(dir, "pki")
		if !ca.Exists(credentials) {
			_, err := pki.Init(pki.InitConfig{Dir: credentials, Address: "m1:5050"})
			require.NoError(t, err)
		}
		time.Sleep(day * oneDay)
		own, err := pki.Open(t.Context(), pki.Config{Dir: credentials})
		require.NoError(t, err)
		m, err := New(Config{Election: election.Standalone(election.InDir(filepath.Join(dir, "log"))), Listen: "m1:5050",
			Network: memtransport.New(), TLS: own.TLS(), TLSDomain: ca.Domain})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- m.Run(ctx) }()
		defer func() {
			cancel()
			require.NoError(t, <-done)
		}()
		time.Sleep(3 * time.Second)
		synctest.Wait()
		do(t, datedMaster{m, t})
	})
}

func (m datedMaster) join(groups ...string) tls.Certificate {
	token, err := m.CreateToken(m.t.Context(), pki.TokenSpec{Join: true, Principal: groups[0], Groups: groups, CertLifetime: 30 * oneDay})
	require.NoError(m.t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(m.t, err)
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	require.NoError(m.t, err)
	answer, err := m.credentials.Join(httptest.NewRequest("POST", "https://m1:5050/", nil), ca.Request{Token: token.Token, CSR: csr})
	require.NoError(m.t, err)
	leaf, err := x509.ParseCertificate(answer.Chain[0])
	require.NoError(m.t, err)
	return tls.Certificate{Certificate: answer.Chain, PrivateKey: key, Leaf: leaf}
}

// post returns the status and the body of the answer.
func (m datedMaster) post(cert tls.Certificate, path string, csr []byte) string {
	dialer := transport.Dialer{Network: m.cfg.Network, TLS: &tls.Config{RootCAs: m.cfg.TLS.RootCAs,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }}}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return dialer.Dial(ctx, address, transport.HTTP)
	}}}
	body, _ := json.Marshal(ca.Request{CSR: csr})
	answer, err := client.Post("http://m1:5050"+path, "application/json", bytes.NewReader(body))
	require.NoError(m.t, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	require.NoError(m.t, err)
	return fmt.Sprintf("%d %s", answer.StatusCode, text)
}

func (m datedMaster) renew(cert tls.Certificate) string {
	return m.post(cert, ca.RenewPath, newCSR(m.t))
}

// listed returns the problems by their code and kind.
func (m datedMaster) listed() map[string]offer.Problem {
	time.Sleep(2 * time.Second) // for which the problems of certificates are cached
	all := map[string]offer.Problem{}
	for _, p := range m.allProblems(m.current.Load().readView(m.t.Context())) {
		all[p.Code+" "+p.Kind] = p.Problem
	}
	return all
}

// ranFor stands for a leader that has run for the last d, which would take too long to play.
func (m datedMaster) ranFor(d time.Duration) {
	ep := m.current.Load()
	c := ep.running
	c.mu.Lock()
	c.running = runclock.Load(c.running.Encode())
	c.running.Observe(time.Now().Add(-d))
	c.mu.Unlock()
	c.saveIfDue(m.t.Context(), ep.forDuties)
	awaitPruning()
}

func TestClock_AWrongDateDeletesNothing(t *testing.T) {
	dir := t.TempDir()
	var token pki.Token
	var slave, revoked tls.Certificate
	leadOnDay(t, dir, 100, func(t *testing.T, m datedMaster) {
		token, _ = m.CreateToken(t.Context(), pki.TokenSpec{Join: true, Groups: []string{"slave"}})
		slave, revoked = m.join("slave"), m.join("slave")
		require.NoError(t, m.RevokeCertificate(t.Context(), revoked.Leaf.Subject.SerialNumber))
	})
	leadOnDay(t, dir, 400, func(t *testing.T, m datedMaster) {
		_, err := m.credentials.Join(httptest.NewRequest("POST", "https://m1:5050/", nil), ca.Request{Token: token.Token, CSR: newCSR(t)})
		require.ErrorContains(t, err, "the token expired")
		require.NoError(t, m.RotateCA(t.Context()))
		require.Contains(t, m.listed(), "clock-gap master")
	})
	leadOnDay(t, dir, 10, func(t *testing.T, m datedMaster) { require.Contains(t, m.listed(), "clock-behind master") })
	leadOnDay(t, dir, 100, func(t *testing.T, m datedMaster) {
		_, err := m.credentials.Join(httptest.NewRequest("POST", "https://m1:5050/", nil), ca.Request{Token: token.Token, CSR: newCSR(t)})
		require.NoError(t, err)
		require.Regexp(t, "^200", m.renew(slave))
		require.Regexp(t, "^401.*revoked", m.renew(revoked))
	})
	leadOnDay(t, dir, 200, func(t *testing.T, m datedMaster) {
		m.ranFor(100 * oneDay)
		state, _ := m.identity.State()
		require.Empty(t, state.Revoked)
		for _, kind := range []string{items.TokenKind, items.HolderKind} {
			for it := range m.items.Current().OfKind(kind) {
				t.Errorf("%s %s has not expired", kind, it.Value)
			}
		}
	})
}

func TestClock_GraceAfterAnAbsence(t *testing.T) {
	dir := t.TempDir()
	var stale, slave, framework, late, person, revoked, foreign tls.Certificate
	leadOnDay(t, t.TempDir(), 100, func(_ *testing.T, m datedMaster) { foreign = m.join("slave") })
	leadOnDay(t, dir, 50, func(_ *testing.T, m datedMaster) { stale = m.join("slave") })
	leadOnDay(t, dir, 100, func(t *testing.T, m datedMaster) {
		m.ranFor(2 * oneDay)
		slave, framework, late = m.join("slave"), m.join("framework"), m.join("slave")
		person, revoked = m.join("viewer"), m.join("slave")
		require.NoError(t, m.RevokeCertificate(t.Context(), revoked.Leaf.Subject.SerialNumber))
		require.NoError(t, m.current.Load().commit(t.Context(), &registry.AdmitSlave{Slave: offer.Slave{Hostname: "h"}}))
		m.credentials.NoteSlave("s-1", slave.Leaf.Subject.SerialNumber)
		require.NotContains(t, m.listed(), "certificate-expiring slave")
	})
	leadOnDay(t, dir, 126, func(t *testing.T, m datedMaster) { require.Contains(t, m.listed(), "certificate-expiring slave") })
	leadOnDay(t, dir, 200, func(t *testing.T, m datedMaster) {
		problems := m.listed()
		require.Contains(t, problems, "certificate-expired slave")
		require.Contains(t, problems, "certificate-expired holder")
		require.NotRegexp(t, "network|meros gone", fmt.Sprint(problems))

		require.Regexp(t, "^401.*expired", m.post(slave, "/api/v1", nil))
		csr := newCSR(t)
		require.Regexp(t, "^200", m.post(slave, ca.RenewPath, csr))
		require.Regexp(t, "^200", m.post(slave, ca.RenewPath, csr), "the answer was lost")
		require.Regexp(t, "^401.*renewed before", m.renew(slave))
		require.NotContains(t, m.listed(), "certificate-expired slave")
		require.Regexp(t, "^401.*no grace", m.renew(stale))
		require.Regexp(t, "^401.*not a slave's", m.renew(person))
		require.Regexp(t, "^401.*revoked", m.renew(revoked))
		require.Regexp(t, "^401.*unknown authority", m.renew(foreign))
	})
	leadOnDay(t, dir, 201, func(t *testing.T, m datedMaster) {
		require.Regexp(t, "^200", m.renew(framework), "the grace outlasts a restart")
		m.ranFor(oneDay)
		require.Regexp(t, "^401.*no grace", m.renew(late))
	})
	leadOnDay(t, dir, 110, func(*testing.T, datedMaster) {})
	leadOnDay(t, dir, 202, func(t *testing.T, m datedMaster) {
		require.Regexp(t, "^401.*no grace", m.renew(late), "a clock that was behind does not bring it back")
	})
}

func TestClock_ACertificateInGraceIsListedForOperators(t *testing.T) {
	dir := t.TempDir()
	var framework tls.Certificate
	leadOnDay(t, dir, 0, func(_ *testing.T, m datedMaster) { framework = m.join("framework") })
	id := framework.Leaf.Subject.SerialNumber
	leadOnDay(t, dir, 40, func(t *testing.T, m datedMaster) {
		tenants := access.Checker{Authorizer: access.AuthorizerFunc(func(_ context.Context, _ access.Principal, a access.Action, _ access.Object) error {
			if a != access.ViewCluster {
				return &access.Denial{}
			}
			return nil
		})}
		asTenant := tenants.Context(t.Context(), access.Principal{Name: "tenant"}, "", "")
		problems := m.allProblems(m.current.Load().readView(t.Context()))
		require.Contains(t, fmt.Sprint(visibleProblems(t.Context(), problems)), id)
		require.NotContains(t, fmt.Sprint(visibleProblems(asTenant, problems)), id)

		require.NoError(t, m.RotateCA(t.Context()))
		require.ErrorContains(t, m.RetireCA(t.Context(), false), id, "it would be locked out")
		require.NoError(t, m.RevokeCertificate(t.Context(), id))
		require.Regexp(t, "^401.*revoked", m.renew(framework))
		status, err := m.CAStatus()
		require.NoError(t, err)
		require.NotContains(t, fmt.Sprint(status.Certificates), id)
	})
}

func TestClock_AnExpiringCAIsAProblem(t *testing.T) {
	const lastDay = 10 * 365
	dir := t.TempDir()
	leadOnDay(t, dir, lastDay-31, func(t *testing.T, m datedMaster) { require.NotContains(t, m.listed(), "ca-expiring cluster") })
	leadOnDay(t, dir, lastDay-29, func(t *testing.T, m datedMaster) {
		require.Contains(t, m.listed(), "ca-expiring cluster")
		require.NoError(t, m.RotateCA(t.Context()))
		time.Sleep(peerInterval)
		require.NotContains(t, m.listed(), "ca-expiring cluster")
	})
}

func TestClock_NoGrace(t *testing.T) {
	for name, change := range map[string]func(m datedMaster, holder string) registry.ItemChange{
		"OlderLeaderChangedTheCA": func(m datedMaster, _ string) registry.ItemChange {
			state, _ := m.identity.State()
			return items.Put(items.AuthorityKind, "", registry.AnyVersion, state.Next(time.Now()))
		},
		"Restored": func(m datedMaster, _ string) registry.ItemChange {
			var record clockRecord
			items.Get(m.items.Current(), leaderClockKind, "", &record)
			record.Reign -= registry.SkippedReigns // the next leader sees the same difference as after TakeUp
			return items.Put(leaderClockKind, "", registry.AnyVersion, record)
		},
		"NoHolder": func(_ datedMaster, holder string) registry.ItemChange {
			return registry.ItemChange{Kind: items.HolderKind, Key: holder, Version: registry.AnyVersion}
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			var slave tls.Certificate
			leadOnDay(t, dir, 0, func(t *testing.T, m datedMaster) {
				slave = m.join("slave")
				require.NoError(t, m.items.Change(t.Context(), change(m, slave.Leaf.Subject.SerialNumber)))
			})
			for range 2 { // nor under the next leader
				leadOnDay(t, dir, 40, func(t *testing.T, m datedMaster) { require.Regexp(t, "^401.*cannot be renewed", m.renew(slave)) })
			}
		})
	}
}

func TestClock_StepsAndSkewAreProblems(t *testing.T) {
	leadOnDay(t, t.TempDir(), 0, func(t *testing.T, m datedMaster) {
		require.NotContains(t, m.listed(), "clock-stepped master")
		c := m.current.Load().running
		c.mu.Lock()
		c.running.Segments[0].Offset += time.Minute
		c.mu.Unlock()
		require.Contains(t, m.listed()["clock-stepped master"].Message, "1m0s behind")
	})
	asked := time.Unix(1000, 0)
	for theirs, want := range map[time.Duration]string{-time.Hour: "1h0m0s behind", 3 * time.Minute: "2m0s ahead", 80 * time.Second: `^\[\]$`} {
		require.Regexp(t, want, fmt.Sprint(skewProblems([]peerReport{{skew: skewOf(asked.Add(theirs), asked, asked.Add(time.Minute))}})))
	}
}

func TestClock_Fixture(t *testing.T) {
	text, err := os.ReadFile("testdata/clock-v1.json")
	require.NoError(t, err)
	var items struct {
		Clock  clockRecord `json:"leader-clock"`
		Holder ca.Holder   `json:"holder"`
	}
	require.NoError(t, json.Unmarshal(text, &items))
	again, err := json.Marshal(items)
	require.NoError(t, err)
	require.JSONEq(t, string(text), string(again))

	state, err := ca.State{}.Revoke(items.Holder, items.Clock.Time)
	require.NoError(t, err)
	require.Greater(t, state.Revoked[items.Holder.ID], items.Holder.Outlasting.Unix(), "it covers the certificate of a wrong clock")
}

func TestClock_AFullRevocationListMakesRoom(t *testing.T) {
	leadOnDay(t, t.TempDir(), 10, func(t *testing.T, m datedMaster) {
		m.fillRevocations(t, ca.MaxRevoked, time.Now())
		awaitPruning()
		state, _ := m.identity.State()
		require.Len(t, state.Revoked, ca.MaxRevoked-200)
		require.Contains(t, state.Revoked, "0000000000000000", "the latest stay")
	})
}

func TestClock_AnExpiringAdminIsAProblem(t *testing.T) {
	const code = "admin-certificate-expiring holder"
	dir := t.TempDir()
	var admin tls.Certificate
	leadOnDay(t, dir, 0, func(_ *testing.T, m datedMaster) {
		admin = m.join("admin")
		m.join("viewer")
	})
	leadOnDay(t, dir, 23, func(t *testing.T, m datedMaster) { require.NotContains(t, m.listed(), code) })
	leadOnDay(t, dir, 25, func(t *testing.T, m datedMaster) {
		require.Equal(t, holderID(admin), m.listed()[code].Subject)
		require.Regexp(t, "^200", m.renew(admin))
		require.NotContains(t, m.listed(), code)
	})
}
