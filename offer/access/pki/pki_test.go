package pki_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/ports"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// A cluster is one master with the built-in authority, and a registry in memory.
type cluster struct {
	*master.Master
	t            *testing.T
	address, dir string
	tokens       pki.InitTokens
	own          *pki.Credentials
	stop         func()
	storage      []election.StandaloneOption

	mu      sync.Mutex
	audited []access.Record
}

func newCluster(t *testing.T, storage ...election.StandaloneOption) *cluster {
	t.Parallel()
	port, err := ports.Keep()
	require.NoError(t, err)
	t.Cleanup(port.Free)
	c := &cluster{t: t, address: port.Address(), dir: t.TempDir(), storage: storage}
	c.tokens, err = pki.Init(pki.InitConfig{Dir: c.dir, Address: c.address, Slaves: 1})
	require.NoError(t, err)
	c.start()
	return c
}

func (c *cluster) start() {
	var err error
	c.own, err = pki.Open(c.t.Context(), pki.Config{Dir: c.dir, Address: c.address})
	require.NoError(c.t, err)
	c.Master, c.stop = synccluster.RunMaster(c.t, master.Config{Election: election.Standalone(c.storage...), Listen: c.address, TLS: c.own.TLS(), TLSDomain: c.own.Domain(),
		Auditor: access.AuditorFunc(func(r access.Record) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.audited = append(c.audited, r)
		})})
	testenv.Eventually(c.t, "the CA is in the registry", func() bool { _, err := c.CAStatus(); return err == nil })
}

func (c *cluster) token(spec pki.TokenSpec) pki.Token {
	token, err := c.CreateToken(c.t.Context(), spec)
	require.NoError(c.t, err)
	return token
}

func (c *cluster) join(token string) *pki.Credentials {
	creds, err := pki.Open(c.t.Context(), pki.Config{Dir: c.t.TempDir(), Token: token})
	require.NoError(c.t, err)
	return creds
}

func (c *cluster) viewer(name string) *pki.Credentials {
	return c.join(c.token(pki.TokenSpec{Join: true, Principal: name, Groups: []string{"viewer"}}).Token)
}

func leaf(c *pki.Credentials) *x509.Certificate { return ca.Of(c.TLS()).Leaf() }
func idOf(c *pki.Credentials) string            { return leaf(c).Subject.SerialNumber }

// anonymous trusts the cluster and has no certificate.
func (c *cluster) anonymous() *tls.Config { return &tls.Config{RootCAs: c.own.TLS().RootCAs} }

func (c *cluster) send(cfg *tls.Config, method, path, authorization, body string) *http.Response {
	r, err := http.NewRequestWithContext(c.t.Context(), method, "https://"+c.address+path, strings.NewReader(body))
	require.NoError(c.t, err)
	r.Header.Set("Content-Type", "application/json")
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	answer, err := (&http.Transport{TLSClientConfig: cfg, DisableKeepAlives: true}).RoundTrip(r)
	require.NoError(c.t, err)
	c.t.Cleanup(func() { answer.Body.Close() })
	return answer
}

func (c *cluster) expect(status int, text string, cfg *tls.Config, method, path, authorization, body string) string {
	c.t.Helper()
	answer := c.send(cfg, method, path, authorization, body)
	got, err := io.ReadAll(answer.Body)
	require.NoError(c.t, err)
	require.Equal(c.t, status, answer.StatusCode, "%s", got)
	require.True(c.t, strings.Contains(string(got), text), "no %q in %.500s", text, got)
	return string(got)
}

// watch opens a stream, and returns a function that waits for its end.
func (c *cluster) watch(cfg *tls.Config, authorization string) (ends func()) {
	answer := c.send(cfg, "POST", "/api/v1", authorization, `{"type":"SUBSCRIBE"}`)
	require.Equal(c.t, http.StatusOK, answer.StatusCode)
	done := make(chan struct{})
	go func() { _, _ = io.Copy(io.Discard, answer.Body); close(done) }()
	return func() {
		select {
		case <-done:
		case <-time.After(testenv.Timeout):
			c.t.Fatal("the stream stays open")
		}
	}
}

func basic(user, password string) string {
	r := http.Request{Header: http.Header{}}
	r.SetBasicAuth(user, password)
	return r.Header.Get("Authorization")
}

func TestBearerTokens(t *testing.T) {
	c := newCluster(t)
	brief := c.token(pki.TokenSpec{Principal: "brief", Groups: []string{"viewer"}, TTL: time.Second})
	viewer := c.token(pki.TokenSpec{Principal: "prometheus", Groups: []string{"Viewer"}})
	nobody := c.token(pki.TokenSpec{Principal: "nobody"})
	get := func(status int, text, authorization string) {
		t.Helper()
		c.expect(status, text, c.anonymous(), "GET", "/metrics", authorization, "")
	}
	get(200, "meros_tls_certificate_expiry_timestamp_seconds", "Bearer "+viewer.Token)
	get(200, "", "bearer "+strings.ToUpper(viewer.Token))
	get(200, "", basic("prometheus", viewer.Token))
	get(403, "metrics.view", "Bearer "+nobody.Token)
	get(401, "required", "")
	get(401, "principal of the token", basic("admin", viewer.Token))
	get(401, "malformed", "Bearer "+viewer.Token[:30])
	get(401, "malformed", basic("prometheus", "hunter2"))
	get(401, "unknown", "Bearer "+viewer.Token[:23]+nobody.Token[23:])
	get(401, "join token", "Bearer "+c.tokens.Admin)
	c.expect(403, "token.manage", c.anonymous(), "POST", "/access/tokens", "Bearer "+viewer.Token, `{"principal":"me","groups":["admin"]}`)

	for from, status := range map[string]int{"192.0.2.1:1234": 401, "127.0.0.1:1234": 200} {
		r, w := httptest.NewRequest("GET", "http://localhost/metrics", nil), httptest.NewRecorder()
		r.RemoteAddr = from
		r.Header.Set("Authorization", "Bearer "+viewer.Token)
		c.Handler().ServeHTTP(w, r)
		require.Equal(t, status, w.Code, "plain text from %s: %s", from, w.Body)
	}

	var saved bytes.Buffer
	require.NoError(t, c.Save(t.Context(), &saved))
	listed, err := json.Marshal([]any{c.Tokens(), c.records()})
	require.NoError(t, err)
	require.Contains(t, string(listed), viewer.ID)
	require.NotContains(t, saved.String()+string(listed), viewer.Token[23:])

	ends := c.watch(c.anonymous(), "Bearer "+viewer.Token)
	require.NoError(t, c.RevokeToken(t.Context(), viewer.ID))
	get(401, "revoked", "Bearer "+viewer.Token)
	ends()
	require.ErrorContains(t, c.RevokeToken(t.Context(), viewer.ID), "does not exist")
	testenv.Eventually(t, "the token expires", func() bool { return time.Now().After(brief.Expires) })
	get(401, "expired", "Bearer "+brief.Token)
}

func (c *cluster) records() []access.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.audited
}

func TestTokenSpecIsValidated(t *testing.T) {
	c := newCluster(t)
	admin := c.join(c.tokens.Admin).TLS()
	for body, text := range map[string]string{
		`{}`:                                                    "principal",
		`{"principal":"group:admin"}`:                           "principal",
		`{"principal":"a","ttl":"soon"}`:                        "ttl",
		`{"principal":"a","ttl":"-1h"}`:                         "ttl -1h",
		`{"principal":"a","uses":2}`:                            "only a join token",
		`{"principal":"a","note":"a\u001bb"}`:                   "note",
		`{"principal":"a","colour":"red"}`:                      "colour",
		`{"principal":"a","groups":["master"]}`:                 "needs a join token",
		`{"principal":"a","groups":["local"]}`:                  "assigned by the cluster",
		`{"join":true,"groups":["slave"],"cert_lifetime":"1s"}`: "from 5s",
	} {
		c.expect(400, text, admin, "POST", "/access/tokens", "", body)
	}
}

func TestJoin(t *testing.T) {
	c, other := newCluster(t), t.TempDir()
	open := func(cfg pki.Config) error {
		cfg.Dir = t.TempDir()
		_, err := pki.Open(t.Context(), cfg)
		return err
	}
	foreign, err := pki.Init(pki.InitConfig{Dir: other, Address: c.address})
	require.NoError(t, err)
	_, err = pki.Init(pki.InitConfig{Dir: other, Address: c.address})
	require.ErrorIs(t, err, pki.ErrInitialized)
	require.ErrorIs(t, open(pki.Config{}), pki.ErrNoCredentials)
	require.ErrorContains(t, open(pki.Config{Token: foreign.Slave}), "the token was not sent")
	require.Empty(t, c.records())
	require.ErrorContains(t, open(pki.Config{Token: c.tokens.Slave, Groups: []string{"master"}}), "does not grant")
	require.ErrorContains(t, open(pki.Config{Token: c.tokens.Admin, Address: "example.com:1"}), "only masters, slaves and frameworks")

	// None of that has spent the token's one use, and neither does a request that is repeated.
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{"admin.meros"}}, key)
	require.NoError(t, err)
	request := func(hosts ...string) string {
		body, err := json.Marshal(ca.Request{CSR: csr, Token: c.tokens.Slave, Hosts: hosts})
		require.NoError(t, err)
		return string(body)
	}
	c.expect(400, "must not end in .meros", c.anonymous(), "POST", ca.JoinPath, "", request("master.meros"))
	for _, host := range []string{"s1", "other"} {
		var answer ca.Response
		require.NoError(t, json.Unmarshal([]byte(c.expect(200, "", c.anonymous(), "POST", ca.JoinPath, "", request(host))), &answer))
		cert, err := x509.ParseCertificate(answer.Chain[0])
		require.NoError(t, err)
		require.Equal(t, []string{"slave.meros", "s1"}, cert.DNSNames)
		require.Empty(t, answer.Seal)
		require.Empty(t, answer.State.SealedKey)
	}
	require.ErrorContains(t, open(pki.Config{Token: c.tokens.Slave}), "used up; a node that lost its directory needs a new one, from meros token create PRINCIPAL --join --group GROUP (status 401)")
	require.Equal(t, access.Unauthenticated, c.records()[len(c.records())-1].Result)

	admin := c.join(c.tokens.Admin)
	info, err := os.Stat(admin.Files().Key)
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode().Perm())
	c.expect(200, "enforce", admin.TLS(), "GET", "/access/policy", "", "")
	_, err = pki.Open(t.Context(), pki.Config{Dir: filepath.Dir(admin.Files().Key), Groups: []string{"slave"}})
	require.ErrorContains(t, err, "not in group slave")

	stranger, err := pki.Open(t.Context(), pki.Config{Dir: other})
	require.NoError(t, err)
	cfg := c.anonymous()
	cfg.GetClientCertificate = stranger.TLS().GetClientCertificate
	c.expect(401, "unknown authority", cfg, "GET", "/slaves", "", "")
	c.expect(401, "", cfg, "POST", ca.RenewPath, "", request())
	c.expect(401, "", c.anonymous(), "GET", ca.TrustPath, "", "")
	// A master forwards requests with its own certificate, which their senders must not get renewed.
	forwarded := c.token(pki.TokenSpec{Principal: "tenant"})
	c.expect(401, "certificate alone", c.own.TLS(), "POST", ca.RenewPath, "Bearer "+forwarded.Token, request())
}

func TestRevocation(t *testing.T) {
	c := newCluster(t)
	alice, bob := c.viewer("alice"), c.viewer("bob")
	synccluster.Run(t, bob.Run)
	result := make(chan error, 1)
	synccluster.Run(t, func(ctx context.Context) error { result <- alice.Run(ctx); return nil })
	ends := c.watch(alice.TLS(), "")
	chains, err := ca.Of(bob.TLS()).VerifyClient([]*x509.Certificate{leaf(alice)})
	require.NoError(t, err)
	require.NoError(t, alice.Renew(t.Context()), "the revocation covers the earlier certificate too")

	require.NoError(t, c.RevokeCertificate(t.Context(), idOf(alice)))
	ends()
	c.expect(401, "revoked", alice.TLS(), "GET", "/slaves", "", "")
	c.expect(200, "", bob.TLS(), "GET", "/slaves", "", "")
	require.ErrorContains(t, alice.Renew(t.Context()), "revoked")
	require.ErrorIs(t, <-result, pki.ErrRevoked)
	testenv.Eventually(t, "other nodes hear of it", func() bool { return bob.TLS().VerifyConnection(tls.ConnectionState{VerifiedChains: chains}) != nil })
	require.ErrorContains(t, c.RevokeCertificate(t.Context(), idOf(c.own)), "remove that master")

	token := c.token(pki.TokenSpec{Join: true, Principal: "alice", Groups: []string{"viewer"}})
	again, err := pki.Open(t.Context(), pki.Config{Dir: filepath.Dir(alice.Files().Key), Token: token.Token})
	require.NoError(t, err)
	c.expect(200, "", again.TLS(), "GET", "/slaves", "", "")

	// The master's copy of the authority outlives its registry.
	c.stop()
	c.start()
	c.expect(401, "revoked", alice.TLS(), "GET", "/slaves", "", "")
	require.NoError(t, bob.Renew(t.Context()))
	c.expect(403, "", bob.TLS(), "GET", "/ca", "", "")
}

func TestRotation(t *testing.T) {
	c := newCluster(t)
	running, absent := c.viewer("running"), c.viewer("absent")
	startedWith := running.TLS()
	for _, creds := range []*pki.Credentials{c.own, running} {
		synccluster.Run(t, creds.Run)
	}
	require.ErrorContains(t, c.RetireCA(t.Context(), false), "rotate first")
	ends := c.watch(absent.TLS(), "")
	require.NoError(t, c.RotateCA(t.Context()))
	require.ErrorContains(t, c.RotateCA(t.Context()), "retire it first")
	testenv.Eventually(t, "only the absent holder has not renewed", func() bool {
		err := c.RetireCA(t.Context(), false)
		require.Error(t, err)
		require.ErrorContains(t, err, "meros ca renew")
		return strings.Contains(err.Error(), "1, such as "+idOf(absent))
	})
	testenv.Eventually(t, "the renewed certificates are in use", func() bool {
		return leaf(c.own).Issuer.CommonName != leaf(absent).Issuer.CommonName && leaf(running).Issuer.CommonName == leaf(c.own).Issuer.CommonName
	})
	c.expect(200, "", absent.TLS(), "GET", "/slaves", "", "")

	require.NoError(t, c.RetireCA(t.Context(), true))
	ends()
	c.expect(401, "authority", absent.TLS(), "GET", "/slaves", "", "")
	c.expect(200, "", startedWith, "GET", "/slaves", "", "")
	c.expect(200, "", c.join(c.tokens.Admin).TLS(), "GET", "/ca", "", "")
}

// A framework without a failover timeout would lose its tasks with its connection.
func TestPlannedRetirementKeepsConnections(t *testing.T) {
	c := newCluster(t)
	holder := c.viewer("holder")
	conn, err := transport.Dialer{TLS: holder.TLS()}.Dial(t.Context(), c.address, transport.HTTP)
	require.NoError(t, err)
	defer conn.Close()
	answers := bufio.NewReader(conn)
	get := func() {
		_, err := io.WriteString(conn, "GET /slaves HTTP/1.1\r\nHost: localhost\r\n\r\n")
		require.NoError(t, err)
		answer, err := http.ReadResponse(answers, nil)
		require.NoError(t, err)
		require.NoError(t, answer.Body.Close())
		require.Equal(t, http.StatusOK, answer.StatusCode)
	}
	get()
	require.NoError(t, c.RotateCA(t.Context()))
	require.NoError(t, errors.Join(holder.Renew(t.Context()), c.own.Renew(t.Context())))
	require.NoError(t, c.RetireCA(t.Context(), false))
	get()
}

func TestRecoverAdmin(t *testing.T) {
	c := newCluster(t)
	require.NoError(t, c.SetPolicy(t.Context(), &access.Policy{Mode: access.Enforce, Rules: []access.Rule{{Principals: []string{"carol"}, Grant: "admin"}}}))
	token, err := pki.RecoverAdmin(t.Context(), c.dir, "carol")
	require.NoError(t, err)
	carol := c.join(token)
	c.expect(200, "carol", carol.TLS(), "GET", "/ca", "", "")
	_, err = pki.RecoverAdmin(t.Context(), filepath.Dir(carol.Files().Key), "carol")
	require.ErrorContains(t, err, "only a master's credentials")
}

func TestJoinIsRepeatedAfterItsAnswerWasLost(t *testing.T) {
	c := newCluster(t)
	// loseAnswer joins while the certificate cannot be stored.
	loseAnswer := func(cfg pki.Config) {
		obstacle := filepath.Join(cfg.Dir, ca.CAFile)
		require.NoError(t, os.MkdirAll(filepath.Join(obstacle, "full"), 0o700))
		_, err := pki.Open(t.Context(), cfg)
		require.ErrorContains(t, err, ca.CAFile)
		require.NoError(t, os.RemoveAll(obstacle))
	}
	login := pki.Config{Dir: t.TempDir(), Token: c.tokens.Admin}
	loseAnswer(login)
	admin, err := pki.Open(t.Context(), login)
	require.NoError(t, err)
	c.expect(200, "", admin.TLS(), "GET", "/ca", "", "")
	files, err := os.ReadDir(login.Dir)
	require.NoError(t, err)
	require.Len(t, files, 3, "no second copy of the key stays")

	node := pki.Config{Dir: t.TempDir(), Address: "first:1", Token: c.token(pki.TokenSpec{Join: true, Groups: []string{"slave"}, Uses: 2}).Token}
	loseAnswer(node)
	node.Address = "second:1"
	_, err = pki.Open(t.Context(), node)
	require.NoError(t, err, "with the same key it would get the first host again")
}
