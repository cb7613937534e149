package node_test

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/slave"
)

func startedMaster(t *testing.T) *replica {
	r := soleReplica(t)
	r.cfg.NoSlave = true
	require.NoError(t, r.start().outcome())
	return r
}

func TestToken_JoinsAWorker(t *testing.T) {
	t.Parallel()
	r := startedMaster(t)
	token := r.token(pki.TokenSpec{Join: true, Groups: []string{access.GroupSlave, access.GroupFramework}, Uses: 1})
	viewer := r.token(pki.TokenSpec{Principal: "prometheus", Groups: []string{access.GroupViewer}})
	cfg := meros.Config{Dir: testenv.WorkDir(t), NoMaster: true, Token: token + "\n"}

	var ids []string
	for _, cfg.Token = range []string{cfg.Token, token, ""} { // new, used up, and removed
		node := newNode(t, cfg)
		jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(t, err)
		require.NoError(t, node.Register("jobs", jobs.Serve))
		scrape := func() int {
			w, request := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/service/jobs/metrics", nil)
			request.RemoteAddr = "127.0.0.1:9" // elsewhere a token needs TLS
			request.Header.Set("Authorization", "Bearer "+viewer)
			node.Handler().ServeHTTP(w, request)
			return w.Code
		}
		require.Equal(t, http.StatusServiceUnavailable, scrape(), "an early request")
		_, err = meros.NewClient(node)
		require.ErrorContains(t, err, "no credentials yet")

		stop := run(t, node)
		words, err := countWords.Call(bounded(t), jobs, "", "to be or not")
		require.NoError(t, err)
		assert.Equal(t, 4, words)
		testenv.Eventually(t, "the worker knows the viewer", func() bool { return scrape() == http.StatusOK })
		awaitMetrics(t, node, "meros_slave_registered 1", `meros_launcher_leading{launcher="jobs"} 1`)
		ids = append(ids, string(node.Slave().ID()))
		require.NoError(t, stop())
	}
	assert.Equal(t, []string{ids[0], ids[0], ids[0]}, ids)
}

func TestToken_JoinsAWorkerWithoutADir(t *testing.T) {
	t.Parallel()
	r := startedMaster(t)
	token := r.token(pki.TokenSpec{Join: true, Groups: []string{access.GroupSlave}, Uses: 2})
	for _, noSlave := range []bool{false, true} {
		require.NoError(t, run(t, newNode(t, meros.Config{NoMaster: true, NoSlave: noSlave, Token: token}))())
		require.NoDirExists(t, "pki")
	}
}

func TestToken_CertifiesTheWorkersHosts(t *testing.T) {
	t.Parallel()
	r := startedMaster(t)
	token := r.token(pki.TokenSpec{Join: true, Groups: []string{access.GroupSlave}, Uses: 3})

	for want, cfg := range map[string]meros.Config{
		"127.0.0.2":                          {Listen: "127.0.0.2:0"},
		"127.0.0.3":                          {Slave: slave.Config{Listen: "127.0.0.3:0"}},
		"127.0.0.2 127.0.0.3 worker.example": {Listen: "127.0.0.2:0", Slave: slave.Config{Listen: "127.0.0.3:0"}, TLSHosts: []string{"worker.example"}},
	} {
		cfg.Dir, cfg.NoMaster, cfg.Token = testenv.WorkDir(t), true, token
		require.NoError(t, run(t, newNode(t, cfg))())

		credentials, err := pki.Open(bounded(t), pki.Config{Dir: filepath.Join(cfg.Dir, "pki")})
		require.NoError(t, err)
		pair, err := tls.LoadX509KeyPair(credentials.Files().Cert, credentials.Files().Key)
		require.NoError(t, err)
		for host := range strings.FieldsSeq(want) {
			assert.NoError(t, pair.Leaf.VerifyHostname(host), want)
		}
		assert.Error(t, pair.Leaf.VerifyHostname("127.0.0.1"), want)
	}
}

func TestToken_JoinsAgainForAnotherHost(t *testing.T) {
	t.Parallel()
	r := startedMaster(t)
	token := r.token(pki.TokenSpec{Join: true, Groups: []string{access.GroupSlave}, Uses: 2})
	cfg := meros.Config{Dir: testenv.WorkDir(t), NoMaster: true, Token: token, Listen: "127.0.0.2:0"}
	before := newNode(t, cfg)
	require.NoError(t, run(t, before)())

	cfg.Slave.Listen = "127.0.0.3:0"
	require.ErrorContains(t, newNode(t, cfg).Run(bounded(t)), "is not for host 127.0.0.3; remove that directory")
	require.NoError(t, os.RemoveAll(filepath.Join(cfg.Dir, "pki")))
	after := newNode(t, cfg)
	run(t, after)
	assert.Equal(t, before.Slave().ID(), after.Slave().ID())
}

func TestToken_IsRefused(t *testing.T) {
	t.Parallel()
	r := startedMaster(t)
	dir := testenv.WorkDir(t)
	token := r.token(pki.TokenSpec{Join: true, Principal: "runner", Groups: []string{access.GroupFramework}, Uses: 1})

	for want, cfg := range map[string]meros.Config{
		"Config.Token: needs NoMaster":    {Dir: dir, Token: token},
		"Config.Token: must not be set":   {Dir: dir, Token: token, NoMaster: true, TLS: &tls.Config{}},
		"Config.Token: is malformed":      {Dir: dir, Token: token[1:], NoMaster: true},
		"Config.Token: is a bearer token": {Dir: dir, Token: r.token(adminToken), NoMaster: true},
		"unless the node has a Token":     {Dir: dir, NoMaster: true},
	} {
		_, err := meros.New(cfg)
		require.ErrorContains(t, err, want)
		if cfg.Token != "" {
			assert.NotContains(t, err.Error(), cfg.Token[:20])
		}
	}

	cfg := meros.Config{Dir: dir, Token: token, NoMaster: true}
	require.ErrorContains(t, newNode(t, cfg).Run(bounded(t)), `group "slave"`)
	cfg.NoSlave = true
	require.NoError(t, run(t, newNode(t, cfg))(), "the refusal has not spent the token")

	cfg = meros.Config{Dir: testenv.WorkDir(t), NoMaster: true, Token: r.token(pki.TokenSpec{Join: true, Groups: []string{access.GroupSlave}, Uses: 1})}
	node := newNode(t, cfg)
	require.NoError(t, node.Register("cron", chronos.Service(chronos.Config{})))
	require.ErrorContains(t, node.Run(bounded(t)), `group "framework"`)
	require.NoDirExists(t, filepath.Join(cfg.Dir, "slave"))
	require.NoError(t, run(t, newNode(t, cfg))())
}

func TestToken_WaitsForAMaster(t *testing.T) {
	t.Parallel()
	r := startedMaster(t)
	cfg := meros.Config{Dir: testenv.WorkDir(t), NoMaster: true, Token: r.token(pki.TokenSpec{Join: true, Groups: []string{access.GroupSlave}})}
	r.stop()

	node := newNode(t, cfg)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- node.Run(ctx) }()
	testenv.Eventually(t, "the worker is alive", func() bool { return origin{}.status(node.Handler(), "/health") == http.StatusOK })
	assert.Equal(t, http.StatusServiceUnavailable, origin{}.status(node.Handler(), "/ready"))
	cancel()
	require.NoError(t, <-done)

	r.start()
	run(t, newNode(t, cfg))
}
