package node_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// selfSigned returns the mutual TLS of a cluster with an outside CA.
func selfSigned(t *testing.T) *tls.Config {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "node"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(leaf)
	return &tls.Config{RootCAs: pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private, Leaf: leaf}}}
}

// An origin describes the connection of a request. Nothing is sent anywhere.
type origin struct {
	client string
	server net.Addr
	cert   *tls.Config
}

func (o origin) status(h http.Handler, path string) int {
	r, w := httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil), httptest.NewRecorder()
	if o.server != nil {
		r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, o.server))
		r.RemoteAddr = o.client
	}
	if o.cert != nil {
		chain := []*x509.Certificate{o.cert.Certificates[0].Leaf}
		r.TLS = &tls.ConnectionState{HandshakeComplete: true, PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
	}
	h.ServeHTTP(w, r)
	return w.Code
}

func TestHandler_TrustsNoStranger(t *testing.T) {
	t.Parallel()
	public, secure := &net.TCPAddr{IP: net.IPv4(198, 51, 100, 1), Port: 80}, selfSigned(t)
	stranger := origin{client: "198.51.100.2:9", server: public}
	socket := origin{client: "@", server: &net.UnixAddr{Name: "api", Net: "unix"}}
	loopback := origin{client: "127.0.0.1:9", server: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 80}}

	for name, cfg := range map[string]meros.Config{"plain": {}, "insecure": {Insecure: true}, "mutual TLS": {TLS: secure}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg.NoSlave = true
			start := func() *meros.Node {
				node := newNode(t, cfg)
				jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
				require.NoError(t, err)
				require.NoError(t, node.Register("jobs", jobs.Serve))
				run(t, node)
				return node
			}
			node := start()
			cfg.NoMaster, cfg.Masters = true, []string{node.Addr()}
			worker := start()

			f := framework.Config{Name: "own", Masters: cfg.Masters, TLS: cfg.TLS, Insecure: cfg.Insecure}
			m, err := marathon.New(marathon.Config{Store: store.InCluster(), Framework: f})
			require.NoError(t, err)
			c, err := chronos.New(chronos.Config{Store: store.InCluster(), Framework: f})
			require.NoError(t, err)
			checked, err := marathon.New(marathon.Config{Store: store.InCluster(), Framework: f, Access: web.ClusterAccess(f)})
			require.NoError(t, err)

			for name, api := range map[string]struct {
				handler     http.Handler
				path, probe string
				// ownRule is true if, with mutual TLS, it knows callers only by their certificates.
				ownRule bool
			}{
				"master":        {node.Handler(), "/state", "/health", false},
				"service":       {node.Handler(), "/service/jobs/metrics", "/service/jobs/ping", false},
				"worker":        {worker.Handler(), "/service/jobs/metrics", "/service/jobs/ping", true},
				"Marathon":      {m.Handler(), "/metrics", "/ping", false},
				"Chronos":       {c.Handler(), "/scheduler/jobs", "/ping", false},
				"ClusterAccess": {checked.Handler(), "/metrics", "/ping", true},
			} {
				admits := func(o origin, h http.Handler) bool { return o.status(h, api.path) != http.StatusUnauthorized }
				if name == "service" || name == "worker" {
					owner := origin{cert: cfg.TLS}
					testenv.Eventually(t, name+" serves", func() bool { return owner.status(api.handler, api.path) == http.StatusOK })
				}
				verifies := cfg.TLS != nil

				assert.Equal(t, cfg.Insecure, admits(stranger, api.handler), "%s: a stranger", name)
				assert.Equal(t, cfg.Insecure, admits(origin{client: loopback.client, server: public}, api.handler), "%s: a rewritten address", name)
				assert.Equal(t, !verifies, admits(loopback, api.handler), "%s: loopback", name)
				assert.Equal(t, http.StatusOK, stranger.status(api.handler, api.probe), "%s: a probe", name)
				assert.Equal(t, cfg.Insecure || verifies, admits(origin{stranger.client, public, secure}, api.handler), "%s: a certificate", name)
				if verifies && name == "ClusterAccess" {
					continue
				}
				assert.Equal(t, cfg.Insecure, admits(origin{stranger.client, public, selfSigned(t)}, api.handler), "%s: another CA", name)
				assert.True(t, admits(stranger, web.TrustCallers(api.handler)), "%s: TrustCallers", name)
				assert.Equal(t, !verifies || !api.ownRule, admits(socket, api.handler), "%s: a Unix socket", name)
				assert.Equal(t, !verifies || !api.ownRule, admits(origin{}, api.handler), "%s: within the process", name)
			}
		})
	}
}

// The program's handler may serve anything at /ping.
func TestHandler_GuardsThePingOfAProgramsHandler(t *testing.T) {
	t.Parallel()
	node := newNode(t, meros.Config{NoSlave: true})
	require.NoError(t, node.Register("mine", func(ctx context.Context, env service.Env) error {
		env.Handle(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		<-ctx.Done()
		return nil
	}))
	run(t, node)

	const ping = "/service/mine/ping"
	testenv.Eventually(t, "it serves", func() bool { return origin{}.status(node.Handler(), ping) == http.StatusOK })
	stranger := origin{client: "198.51.100.2:9", server: &net.TCPAddr{IP: net.IPv4(198, 51, 100, 1), Port: 80}}
	require.Equal(t, http.StatusUnauthorized, stranger.status(node.Handler(), ping))
}
