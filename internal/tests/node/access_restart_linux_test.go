//go:build integration

package node_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/zookeeper"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// A securedCluster has three masters with the built-in CA, and workers with and without a slave.
type securedCluster struct {
	t                *testing.T
	masters, workers []*restartable
	zk               *zkserver.Server // nil on Raft
}

// A caller is one way to identify oneself.
type caller struct {
	name          string
	token, cookie string
	certificate   *pki.Credentials
	isRevoked     bool // the certificate
}

func (c caller) request(method, url string) *http.Request {
	r := httptest.NewRequest(method, url, strings.NewReader(`{"principal":"eve","groups":["admin"]}`))
	r.RemoteAddr = "127.0.0.1:1"
	r.Header.Set("Content-Type", "application/json")
	if c.token != "" {
		bearing(c.token)(r)
	}
	if c.cookie != "" {
		r.Header.Set("Cookie", c.cookie)
	}
	return r
}

// dial sends a request to a node's own port. The status is zero if nothing answers.
func (c caller) dial(method, address, path string) int {
	secure := &tls.Config{}
	if c.certificate != nil {
		secure = c.certificate.TLS().Clone()
	}
	secure.InsecureSkipVerify = true
	secure.VerifyConnection = nil
	r := c.request(method, "https://"+address+path)
	r.RequestURI = ""
	answer, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: secure}).RoundTrip(r)
	if err != nil {
		return 0
	}
	defer answer.Body.Close()
	_, _ = io.Copy(io.Discard, answer.Body)
	return answer.StatusCode
}

func (c caller) send(handler http.Handler, method, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, c.request(method, path))
	return w
}

func startReplicasOnRaft(t *testing.T) *securedCluster {
	c := &securedCluster{t: t}
	for _, r := range newReplicas(t) {
		r.cfg.NoConsole = false
		r.cfg.Raft.SnapshotThreshold = 1 // so that a master restarts with the tokens of its last run
		r.cfg.Raft.SnapshotInterval = 50 * time.Millisecond
		r.cfg.Logger = slog.New(slog.DiscardHandler)
		c.masters = append(c.masters, &restartable{t: t, cfg: r.cfg})
	}
	var starting sync.WaitGroup // the first start needs all three
	for _, n := range c.masters {
		starting.Go(func() { n.start() })
	}
	starting.Wait()
	return c
}

func startMastersOnZooKeeper(t *testing.T) *securedCluster {
	testenv.Require(t, zkserver.Missing())
	servers, err := zkserver.Start(zkserver.Options{Dir: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() { zkserver.Close(servers) })
	c := &securedCluster{t: t, zk: servers[0]}

	groups := []string{access.GroupMaster, access.GroupFramework}
	for i := range 3 {
		dir, address := testenv.WorkDir(t), freeAddress(t)
		open := pki.Config{Dir: filepath.Join(dir, "pki"), Address: address}
		if i == 0 {
			_, err = pki.Init(pki.InitConfig{Dir: open.Dir, Address: address, Groups: groups})
			require.NoError(t, err)
		} else {
			open.Token = c.token(pki.TokenSpec{Join: true, Groups: groups}).Token
		}
		n := &restartable{t: t, cfg: meros.Config{Dir: dir, Listen: address, NoSlave: true}}
		n.prepare = func(cfg *meros.Config) {
			cfg.Credentials, err = pki.Open(bounded(t), open)
			require.NoError(t, err)
			cfg.Master.Election, err = zookeeper.New(zookeeper.Config{Address: zkserver.ProtectedURL(servers, "/test"), SessionTimeout: 4 * time.Second})
			require.NoError(t, err)
		}
		c.masters = append(c.masters, n.start())
	}
	return c
}

// atLeader repeats an operator's call until a leader has carried it out.
func (c *securedCluster) atLeader(call func(context.Context, *master.Master) error) {
	c.t.Helper()
	testenv.Eventually(c.t, "the leader carries out a call", func() bool {
		for _, n := range c.masters {
			if _, leads := n.node.Master().Leading(); leads {
				return call(bounded(c.t), n.node.Master()) == nil
			}
		}
		return false
	})
}

func (c *securedCluster) token(spec pki.TokenSpec) (token pki.Token) {
	c.atLeader(func(ctx context.Context, m *master.Master) (err error) {
		token, err = m.CreateToken(ctx, spec)
		return err
	})
	return token
}

func (c *securedCluster) certificate(principal string, groups ...string) *pki.Credentials {
	join := c.token(pki.TokenSpec{Join: true, Principal: principal, Groups: groups})
	open := pki.Config{Dir: c.t.TempDir(), Token: join.Token}
	if slices.Contains(groups, access.GroupSlave) {
		open.Address = "127.0.0.1:1"
	}
	credentials, err := pki.Open(bounded(c.t), open)
	require.NoError(c.t, err)
	return credentials
}

func (c *securedCluster) revokeCertificate(principal string) {
	c.atLeader(func(ctx context.Context, m *master.Master) error {
		status, err := m.CAStatus()
		for _, certificate := range status.Certificates {
			if certificate.Principal == principal {
				return m.RevokeCertificate(ctx, certificate.ID)
			}
		}
		return fmt.Errorf("no certificate of %s: %w", principal, err)
	})
}

// signIn returns the cookie of a console session.
func (c *securedCluster) signIn(token string) (cookie string) {
	testenv.Eventually(c.t, "a browser signs in", func() bool {
		handler := c.masters[0].node.Handler()
		var answer struct{ Link string }
		_ = json.NewDecoder(caller{token: token}.send(handler, http.MethodPost, "/ui/link").Body).Decode(&answer)
		cookie, _, _ = strings.Cut(caller{}.send(handler, http.MethodGet, "/ui/"+answer.Link).Header().Get("Set-Cookie"), ";")
		return cookie != ""
	})
	return cookie
}

func (c *securedCluster) startWorkers() {
	for _, noSlave := range []bool{false, true} {
		cfg := meros.Config{Dir: testenv.WorkDir(c.t), Listen: freeAddress(c.t), NoMaster: true, NoSlave: noSlave}
		cfg.Slave.Listen = freeAddress(c.t)
		cfg.Slave.Isolators = []string{"process"}
		cfg.Credentials = c.certificate(fmt.Sprint("worker-", noSlave), access.GroupSlave, access.GroupFramework)
		c.workers = append(c.workers, (&restartable{t: c.t, cfg: cfg}).start())
	}
}

// harass sends each caller's requests to a node until stop is called, and fails the test if any is
// served. With awaitRound, the test waits for every request to have been sent again.
func harass(t *testing.T, n *restartable, callers []caller) (awaitRound, stop func()) {
	node := n.node
	address, slaveAddress := node.Addr(), n.cfg.Slave.Listen
	ctx, cancel := context.WithCancel(t.Context())
	var senders sync.WaitGroup
	var counts []*atomic.Int64 // of each request's answers
	var served atomic.Bool
	repeat := func(what string, mayBeCutOff bool, send func() int) {
		count := new(atomic.Int64)
		counts = append(counts, count)
		senders.Go(func() {
			for tick := time.Tick(500 * time.Millisecond); ctx.Err() == nil; <-tick {
				status := send()
				if !assert.NotEqual(t, 2, status/100, "%s was served: %d", what, status) {
					served.Store(true)
					return
				}
				if status != 0 || mayBeCutOff {
					count.Add(1)
				}
			}
		})
	}

	for _, who := range callers {
		requests := []string{"GET " + programsAPI, "GET /metrics", "POST /access/tokens"}
		if who.cookie != "" {
			requests = []string{"GET /ui/"}
		}
		for _, request := range requests {
			method, path, _ := strings.Cut(request, " ")
			what := fmt.Sprintf("%s of %s", request, who.name)
			// A worker refuses a certificate that it knows to be revoked during the handshake.
			repeat(what+" at the own port", who.isRevoked, func() int { return who.dial(method, address, path) })
			if who.certificate == nil {
				repeat(what+" at the mounted handler", false, func() int { return who.send(node.Handler(), method, path).Code })
			}
		}
		if !n.cfg.NoSlave && who.certificate != nil {
			repeat("the slave's state for "+who.name, who.isRevoked, func() int { return who.dial(http.MethodGet, slaveAddress, "/state") })
		}
	}

	awaitRound = func() {
		for _, count := range counts {
			count.Store(0)
		}
		testenv.Eventually(t, "every request is answered", func() bool {
			return served.Load() || !slices.ContainsFunc(counts, func(count *atomic.Int64) bool { return count.Load() == 0 })
		})
	}
	stop = func() {
		cancel()
		senders.Wait()
	}
	t.Cleanup(stop)
	return awaitRound, stop
}

// Credentials are revoked while a follower and the workers are down. Each of them restarts without a
// quorum, and the quorum returns, under a stream of requests that the settled cluster refuses.
func TestAccess_RestartingNodesAdmitNobody(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) *securedCluster{"raft": startReplicasOnRaft, "zookeeper": startMastersOnZooKeeper} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			restartUnderRefusedRequests(t, start(t))
		})
	}
}

func restartUnderRefusedRequests(t *testing.T, c *securedCluster) {
	policy := access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"tom"}, Grant: "operator"})
	c.atLeader(func(ctx context.Context, m *master.Master) error { return m.SetPolicy(ctx, policy) })
	c.startWorkers()
	valid, revoked := c.token(adminToken), c.token(adminToken)
	operator := caller{certificate: c.certificate("olga", access.GroupOperator)}
	adminCertificate := c.certificate("ann", access.GroupAdmin)
	formerlyValid := []caller{
		{name: "a revoked token", token: revoked.Token},
		{name: "a revoked session", cookie: c.signIn(revoked.Token)},
		{name: "a revoked certificate", certificate: c.certificate("tom", "team"), isRevoked: true},
	}
	refused := append([]caller{{name: "nobody"}, {name: "a certificate without rules", certificate: c.certificate("gus", "guests")}}, formerlyValid...)

	follower := c.masters[2]
	if _, leads := follower.node.Master().Leading(); leads {
		follower = c.masters[1]
	}
	for _, who := range formerlyValid {
		testenv.Eventually(t, who.name+" works at first", func() bool { return who.dial(http.MethodGet, follower.node.Addr(), "/ui/") == http.StatusOK })
	}
	restarting := append([]*restartable{follower}, c.workers...)
	for _, n := range restarting {
		n.stop()
	}
	c.atLeader(func(ctx context.Context, m *master.Master) error { return m.RevokeToken(ctx, revoked.ID) })
	c.revokeCertificate("tom")

	restoreQuorum := c.removeQuorum(follower)
	var rounds []func()
	for _, n := range restarting {
		awaitRound, stop := harass(t, n.start(), refused)
		defer stop()
		rounds = append(rounds, awaitRound)
	}
	for _, awaitRound := range rounds {
		awaitRound()
	}
	address := follower.node.Addr()
	require.Equal(t, http.StatusServiceUnavailable, caller{token: valid.Token}.dial(http.MethodGet, address, "/metrics"))
	for _, path := range []string{"/problems", "/metrics", "/version", "/health"} {
		require.Equal(t, http.StatusOK, operator.dial(http.MethodGet, address, path), "an operator looks at %s", path)
	}
	admin := caller{certificate: adminCertificate}
	for _, path := range []string{"/snapshot", "/backups"} {
		require.Equal(t, http.StatusServiceUnavailable, admin.dial(http.MethodPost, address, path), "only a leader makes a backup")
	}

	restoreQuorum()
	for i, n := range restarting {
		n.await(http.StatusOK, programsAPI, bearing(valid.Token))
		n.await(http.StatusUnauthorized, programsAPI, bearing(revoked.Token))
		rounds[i]()
	}
}

// removeQuorum leaves the follower without a way to find a leader.
func (c *securedCluster) removeQuorum(follower *restartable) (restore func()) {
	var others []*restartable
	for _, n := range c.masters {
		if n != follower {
			n.stop()
			others = append(others, n)
		}
	}
	if c.zk != nil {
		c.zk.Kill()
	}
	return func() {
		if c.zk != nil {
			require.NoError(c.t, c.zk.Start())
		}
		for _, n := range others {
			n.start()
		}
	}
}

// A deafElector knows the leader, but its master gets none of the log.
type deafElector struct{ election.Elector }

func (e deafElector) Run(ctx context.Context, env election.Env) error {
	env.StateMachine = deafState{env.StateMachine, ctx}
	return e.Elector.Run(ctx, env)
}

type deafState struct {
	election.StateMachine
	ctx context.Context
}

func (s deafState) Apply(uint64, []byte) (any, error) {
	<-s.ctx.Done()
	return nil, s.ctx.Err()
}

func TestAccess_FollowerThatIsBehindKeepsItsSecuredMarker(t *testing.T) {
	t.Parallel()
	follower := startMastersOnZooKeeper(t).masters[2]
	follower.awaitFile("secured", true)

	prepare := follower.prepare
	follower.prepare = func(cfg *meros.Config) {
		prepare(cfg)
		cfg.Master.Election = deafElector{cfg.Master.Election}
	}
	follower.restart()
	select {
	case <-follower.node.Ready():
	case <-bounded(t).Done():
		t.Fatal("the follower finds no leader")
	}
	status := caller{}.dial(http.MethodGet, follower.node.Addr(), "/ready")
	assert.Equal(t, http.StatusServiceUnavailable, status)

	follower.stop()
	require.FileExists(t, filepath.Join(follower.cfg.Dir, "secured"))
}

// The program's server may verify certificates of another authority, which can claim any group.
func TestAccess_MountedHandlerOfAWorkerKnowsOnlyTheClustersCertificates(t *testing.T) {
	t.Parallel()
	ours, theirs := startReplicasOnRaft(t), startReplicasOnRaft(t)
	ours.startWorkers()
	verified := func(c *securedCluster) func(*http.Request) {
		leaf, err := transport.Leaf(c.certificate("ann", access.GroupAdmin).TLS())
		require.NoError(t, err)
		chain := []*x509.Certificate{leaf}
		return func(r *http.Request) {
			r.TLS = &tls.ConnectionState{HandshakeComplete: true, PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
		}
	}

	own, foreign := verified(ours), verified(theirs)
	for _, n := range ours.workers {
		n.await(http.StatusOK, programsAPI, own)
		require.Equal(t, http.StatusUnauthorized, n.status(programsAPI, foreign))
	}

	worker := ours.workers[0]
	var streaming sync.WaitGroup
	defer streaming.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	streaming.Go(func() { worker.status(programsAPI+"stream", own, func(r *http.Request) { *r = *r.WithContext(ctx) }) })
	testenv.Eventually(t, "the stream is open", func() bool { return worker.streams.Load() == 1 })
	ours.revokeCertificate("ann")
	testenv.Eventually(t, "the revocation ends the stream", func() bool { return worker.streams.Load() == 0 })
}
