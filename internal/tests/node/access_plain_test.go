package node_test

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/internal/auth/onbehalf"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

const programsAPI = "/service/own/"

// A restartable is a node with an API of the program's own, which the test stops and starts.
type restartable struct {
	t       *testing.T
	cfg     meros.Config
	node    *meros.Node
	stop    func()
	streams atomic.Int32 // that are open
	// prepare, if set, completes the configuration for each start.
	prepare func(*meros.Config)
}

// start returns once the program's API is registered, whether or not there is a leader.
func (n *restartable) start() *restartable {
	if n.prepare != nil {
		n.prepare(&n.cfg)
	}
	testenv.Eventually(n.t, "the port is free", func() bool { // a child that another test has forked may hold it
		ln, err := net.Listen("tcp", cmp.Or(n.cfg.Listen, n.cfg.Advertise))
		return err == nil && ln.Close() == nil
	})
	node := newNode(n.t, n.cfg)
	serving := make(chan struct{}, 1)
	require.NoError(n.t, node.Register("own", func(ctx context.Context, env service.Env) error {
		routes := http.NewServeMux()
		routes.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
		routes.Handle("/checked", web.ClusterAccess(env.Framework).Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			access.Allow(w, r, access.ManageService, access.Object{})
		})))
		routes.HandleFunc("/stream", func(_ http.ResponseWriter, r *http.Request) {
			n.streams.Add(1)
			<-r.Context().Done()
			n.streams.Add(-1)
		})
		env.Handle(routes)
		serving <- struct{}{}
		return idle(ctx, env)
	}))

	ctx, cancel := context.WithCancel(n.t.Context())
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		err = node.Run(ctx)
	}()
	n.node = node
	n.stop = func() {
		cancel()
		<-done
	}
	n.t.Cleanup(n.stop)

	select {
	case <-serving:
	case <-done:
		n.t.Fatalf("the node stopped: %v", err)
	}
	return n
}

func (n *restartable) restart() {
	n.stop()
	n.start()
}

// status sends a GET to the mounted handler.
func (n *restartable) status(path string, changes ...func(*http.Request)) int {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	r.RemoteAddr = "127.0.0.1:1"
	for _, change := range changes {
		change(r)
	}
	w := httptest.NewRecorder()
	n.node.Handler().ServeHTTP(w, r)
	return w.Code
}

func (n *restartable) await(want int, path string, changes ...func(*http.Request)) {
	n.t.Helper()
	testenv.Eventually(n.t, path+" answers "+http.StatusText(want), func() bool { return n.status(path, changes...) == want })
}

func (n *restartable) awaitFile(name string, want bool) {
	n.t.Helper()
	testenv.Eventually(n.t, name+" follows the policy", func() bool {
		_, err := os.Stat(filepath.Join(n.cfg.Dir, name))
		return (err == nil) == want
	})
}

func bearing(token string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
}

func posingAsAdmin(r *http.Request) {
	onbehalf.Mark(r, access.Principal{Name: "eve", Groups: []string{access.GroupAdmin}})
}

// A plainCluster has two masters, so that neither has a quorum alone, and workers with and without a
// slave. It has no TLS.
type plainCluster struct {
	t                *testing.T
	masters, workers []*restartable
}

func startPlainCluster(t *testing.T, configure func(*meros.Config)) *plainCluster {
	testenv.Integration(t)
	t.Parallel()
	c := &plainCluster{t: t}
	addresses := []string{freeAddress(t), freeAddress(t)}
	start := func(cfg meros.Config) *restartable {
		cfg.Dir = testenv.WorkDir(t)
		cfg.Masters = addresses
		cfg.NoConsole = true
		cfg.Master.PingInterval = time.Second
		cfg.Slave.Isolators = []string{"process"}
		if configure != nil {
			configure(&cfg)
		}
		return (&restartable{t: t, cfg: cfg}).start()
	}

	for _, address := range addresses {
		c.masters = append(c.masters, start(meros.Config{Listen: address, NoSlave: true}))
	}
	for _, noSlave := range []bool{false, true} {
		c.workers = append(c.workers, start(meros.Config{Listen: freeAddress(t), NoMaster: true, NoSlave: noSlave}))
	}
	return c
}

// enforce stores a policy that lets local callers do everything, as the nodes themselves need. It
// returns an admin's token.
func (c *plainCluster) enforce() string {
	policy := access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"group:" + access.GroupLocal}, Grant: "admin"})
	var token pki.Token
	testenv.Eventually(c.t, "the leader stores the policy", func() bool {
		for _, n := range c.masters {
			if m := n.node.Master(); m.SetPolicy(bounded(c.t), policy) == nil {
				token, _ = m.CreateToken(bounded(c.t), adminToken)
			}
		}
		return token.Token != ""
	})
	return token.Token
}

// stopMasters stops both masters, and returns the nodes that may be restarted without a quorum.
func (c *plainCluster) stopMasters() []*restartable {
	for _, n := range c.masters {
		n.stop()
	}
	return append([]*restartable{c.masters[0]}, c.workers...)
}

func (c *plainCluster) all() []*restartable { return append(c.masters[:2:2], c.workers...) }

func TestAccess_ClusterWithoutAPolicyStaysOpenWithoutAQuorum(t *testing.T) {
	c := startPlainCluster(t, nil)
	for _, n := range c.all() {
		n.awaitFile("no-policy", true)
		require.Equal(t, http.StatusOK, n.status(programsAPI, posingAsAdmin))
	}

	for _, n := range c.stopMasters() {
		n.restart()
		require.Equal(t, http.StatusOK, n.status(programsAPI))
		require.Equal(t, http.StatusOK, n.status(programsAPI+"checked"))

		n.stop()
		require.NoError(t, os.Remove(filepath.Join(n.cfg.Dir, "no-policy")))
		n.start()
		require.Equal(t, http.StatusServiceUnavailable, n.status(programsAPI))
		if n.node.Master() != nil || n.node.Slave() != nil {
			n.await(http.StatusOK, "/metrics")
		}
	}
}

// The workers have answered before the first policy, and get no request between it and the outage.
func TestAccess_IdleNodesLearnOfTheFirstPolicy(t *testing.T) {
	c := startPlainCluster(t, nil)
	for _, n := range c.all() {
		n.await(http.StatusOK, programsAPI)
		n.awaitFile("no-policy", true)
	}
	c.enforce()
	for _, n := range c.all() {
		n.awaitFile("no-policy", false)
	}

	nodes := c.stopMasters()
	for _, n := range c.workers {
		require.Contains(t, []int{http.StatusUnauthorized, http.StatusServiceUnavailable}, n.status(programsAPI))
	}
	for _, n := range nodes {
		n.restart()
		require.Equal(t, http.StatusServiceUnavailable, n.status(programsAPI))
		require.Equal(t, http.StatusServiceUnavailable, n.status(programsAPI, posingAsAdmin))
	}
}

func TestAccess_MountedHandlersTrustNobodyUnderAPolicy(t *testing.T) {
	c := startPlainCluster(t, nil)
	token := c.enforce()
	for _, n := range c.all() {
		n.await(http.StatusUnauthorized, programsAPI)
		require.Equal(t, http.StatusUnauthorized, n.status(programsAPI, posingAsAdmin))
		n.await(http.StatusOK, programsAPI, bearing(token))
		awaitText(t, "http://"+n.node.Addr()+programsAPI, "") // the own port takes its callers for local
	}
	require.Equal(t, http.StatusUnauthorized, c.workers[0].status("/state", posingAsAdmin))
	require.Equal(t, http.StatusOK, c.workers[0].status("/state", bearing(token)))
}

func TestAccess_MountedHandlersTrustNobodyUnderAnAuthorizer(t *testing.T) {
	c := startPlainCluster(t, func(cfg *meros.Config) {
		cfg.Authorizer = access.AuthorizerFunc(func(_ context.Context, p access.Principal, a access.Action, o access.Object) error {
			if p.Anonymous() && o.FrameworkName != "public" {
				return &access.Denial{Principal: p, Action: a, Object: o}
			}
			return nil
		})
	})
	check := func(n *restartable) {
		require.Equal(t, http.StatusUnauthorized, n.status(programsAPI))
		require.Equal(t, http.StatusUnauthorized, n.status(programsAPI, posingAsAdmin))
		require.Equal(t, http.StatusNotFound, n.status("/service/public/"), "the Authorizer has admitted the caller")
	}
	c.masters[0].await(http.StatusOK, "/ready")
	check(c.masters[0])
	<-c.workers[0].node.Ready() // its slave has heard that callers are checked

	nodes := c.stopMasters()
	for _, n := range c.workers {
		check(n)
	}
	for _, n := range nodes {
		n.restart()
		check(n)
		require.Equal(t, http.StatusServiceUnavailable, n.status(programsAPI, bearing("meros_0")))
	}
}
