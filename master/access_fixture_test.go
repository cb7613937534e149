package master_test

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"math/big"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

// certified are the callers with a certificate, and the group that it names. Alice and Bob are tenants,
// Carol's framework has no rule, and the master takes "task" for a task of the user nobody.
var certified = map[string]string{"master": "master", "admin": "admin", "operator": "operator", "viewer": "viewer", "slave": "slave",
	"alice": "framework", "bob": "framework", "carol": "framework", "groupless": "", "task": ""}

func tenantsPolicy() *access.Policy {
	p := &access.Policy{Rules: access.Initial().Rules[:4]}
	for _, name := range []string{"alice", "bob"} {
		p.Rules = append(p.Rules, access.Rule{Principals: []string{name}, Grant: "tenant", Roles: []string{"team-" + name}, Users: []string{name}})
	}
	return p
}

// A secured is a master with TLS and a TLS domain, in a bubble.
type secured struct {
	t       *testing.T
	network *memtransport.Network
	m       *master.Master
	tls     map[string]*tls.Config
	certify func(name, builtInGroup string, teams ...string) *tls.Config
	tokens  map[string]string
	clients map[string]*http.Transport

	mu      sync.Mutex
	records []access.Record
}

func newSecured(t *testing.T, p *access.Policy, cfg master.Config) *secured {
	s := &secured{t: t, network: memtransport.New(), tls: map[string]*tls.Config{}, tokens: map[string]string{}, clients: map[string]*http.Transport{}}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	serial := int64(0)
	sign := func(template, parent *x509.Certificate) *x509.Certificate {
		serial++
		template.SerialNumber, template.NotAfter = big.NewInt(serial), time.Now().AddDate(1, 0, 0)
		der, err := x509.CreateCertificate(rand.Reader, template, cmp.Or(parent, template), key.Public(), key)
		require.NoError(t, err)
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		return cert
	}
	ca := sign(&x509.Certificate{Subject: pkix.Name{CommonName: "ca"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)
	pool := x509.NewCertPool()
	pool.AddCert(ca)
	s.certify = func(name, group string, teams ...string) *tls.Config {
		subject := pkix.Name{CommonName: name}
		for _, team := range teams {
			subject.OrganizationalUnit = append(subject.OrganizationalUnit, "meros-group:"+team)
		}
		cert := sign(&x509.Certificate{Subject: subject, DNSNames: []string{"m", cmp.Or(group, "host") + ".test"}}, ca)
		return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert.Raw}, PrivateKey: key}}, RootCAs: pool, ClientCAs: pool,
			CurvePreferences: []tls.CurveID{tls.X25519}}
	}
	for name, group := range certified {
		s.tls[name] = s.certify(name, group)
	}
	cfg.Election, cfg.Listen, cfg.Network, cfg.TLS, cfg.TLSDomain = election.Standalone(), masterAddress, s.network, s.tls["master"], "test"
	cfg.PingInterval, cfg.MesosCompat = time.Hour, true
	cfg.Services = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	cfg.Auditor = access.AuditorFunc(func(r access.Record) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.records = append(s.records, r)
	})
	if cfg.Authenticator == nil {
		cfg.Authenticator = access.AuthenticatorFunc(func(r *http.Request) (p access.Principal, _ error) {
			if transport.PrincipalOf(r.TLS) == "task" {
				p = access.Principal{Groups: []string{access.GroupTask}, User: "nobody"}
			}
			return p, nil
		})
	}
	s.m, _ = synccluster.RunMaster(t, cfg)
	t.Cleanup(func() {
		for _, c := range s.clients {
			c.CloseIdleConnections()
		}
	})
	<-s.m.Ready()
	synctest.Wait()
	for name, spec := range map[string]pki.TokenSpec{"viewer-token": {Principal: "prometheus", Groups: []string{"viewer"}},
		"alice-token": {Principal: "alice", Groups: []string{"framework"}}} {
		token, err := s.m.CreateToken(t.Context(), spec)
		require.NoError(t, err)
		s.tokens[name] = token.Token
	}
	if p != nil {
		require.NoError(t, s.m.SetPolicy(t.Context(), p))
	}
	return s
}

func (s *secured) dialAs(ctx context.Context, who string, p transport.Protocol) (net.Conn, error) {
	cfg := cmp.Or(s.tls[who], &tls.Config{RootCAs: s.tls["master"].RootCAs})
	return transport.Dialer{Network: s.network, TLS: cfg}.Dial(ctx, masterAddress, p)
}

func (s *secured) dial(who string) *peer {
	nc, err := s.dialAs(s.t.Context(), who, transport.Node)
	require.NoError(s.t, err)
	p := &peer{t: s.t, c: transport.NewConn(readAhead(nc), transport.ConnConfig{})}
	s.t.Cleanup(func() { p.c.Close() })
	return p
}

// readAhead closes a connection as soon as the master has. Until then the master has two readers of one
// TLS connection, and the one that waits for the other's mutex stops the bubble's clock.
func readAhead(nc net.Conn) net.Conn {
	chunks := make(chan []byte, 1024)
	go func() {
		defer close(chunks)
		defer nc.Close()
		for b := make([]byte, 4096); ; {
			n, err := nc.Read(b)
			if chunks <- slices.Clone(b[:n]); err != nil {
				return
			}
		}
	}()
	return &bufferedConn{Conn: nc, chunks: chunks}
}

type bufferedConn struct {
	net.Conn
	chunks chan []byte
	rest   []byte
}

func (c *bufferedConn) SetReadDeadline(time.Time) error { return nil }

func (c *bufferedConn) Read(b []byte) (int, error) {
	for more := true; len(c.rest) == 0; {
		if c.rest, more = <-c.chunks; !more {
			return 0, io.EOF
		}
	}
	n := copy(b, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

// ask sends a request such as "GET /state". Of a stream it returns what comes in the first second.
func (s *secured) ask(who, request, body string, edits ...func(*http.Request)) (int, string) {
	s.t.Helper()
	if s.clients[who] == nil {
		s.clients[who] = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dialAs(ctx, who, transport.HTTP) }}
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(ctx, method, "http://"+masterAddress+path, strings.NewReader(body))
	require.NoError(s.t, err)
	r.Header.Set("Content-Type", "application/json")
	if token := s.tokens[who]; token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	for _, edit := range edits {
		edit(r)
	}
	resp, err := s.clients[who].RoundTrip(r)
	require.NoError(s.t, err, "%s: %s", who, request)
	defer resp.Body.Close()
	defer time.AfterFunc(time.Second, cancel).Stop()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}

// audited returns the records since the last call.
func (s *secured) audited() []access.Record {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	out := slices.Clone(s.records)
	s.records = nil
	return out
}

// slave registers a slave that runs nothing by itself.
func (s *secured) slave() (*peer, offer.SlaveID) {
	p := s.dial("slave")
	return p, p.register(offer.Slave{Hostname: "host", Resources: resource.Must("cpus:16;mem:4096")})
}

func taskAs(id offer.TaskID, user string) offer.Task {
	return offer.Task{ID: id, Resources: each, Command: &offer.Command{Value: "true", User: user}}
}

// useOffer accepts the next offer, and declines the rest of it for a moment only.
func useOffer(p *peer, slave offer.SlaveID, ops ...offer.Operation) {
	p.send(&message.Accept{Last: true, Offers: []offer.OfferID{p.offer(slave).ID}, Operations: ops, Filter: offer.Filter{Refuse: time.Second}})
}

// tenant subscribes Alice's framework, which has the task "secret-task" and then wants no more offers.
func (s *secured) tenant(slave *peer, on offer.SlaveID) (*peer, offer.FrameworkID) {
	p := s.dial("alice")
	id := p.subscribe(offer.Framework{Name: "secret-name", User: "alice", Roles: []string{"team-alice"}, Capabilities: offer.StandBy, FailoverTimeout: time.Hour})
	useOffer(p, on, offer.Launch(taskAs("secret-task", "")))
	p.send(&message.Suppress{})
	next[*message.Launch](slave)
	time.Sleep(time.Second) // views are this fresh
	return p, id
}

// verified is the state of a connection on which this configuration's certificate was accepted.
func verified(t *testing.T, cfg *tls.Config) *tls.ConnectionState {
	leaf, err := x509.ParseCertificate(cfg.Certificates[0].Certificate[0])
	require.NoError(t, err)
	chains, err := leaf.Verify(x509.VerifyOptions{Roots: cfg.RootCAs})
	require.NoError(t, err)
	return &tls.ConnectionState{PeerCertificates: chains[0][:1], VerifiedChains: chains}
}
