package node_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/ports"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/slave"
)

// run runs a node until it is ready. The result stops it and returns the error of Run.
func run(t testing.TB, n *meros.Node) (stop func() error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		err = n.Run(ctx)
	}()
	stop = func() error {
		cancel()
		<-done
		return err
	}
	t.Cleanup(func() { _ = stop() })
	select {
	case <-n.Ready():
	case <-done:
		t.Fatalf("the node stopped: %v", err)
	case <-time.After(testenv.Timeout):
		t.Fatal("the node is not ready")
	}
	return stop
}

func newNode(t testing.TB, cfg meros.Config) *meros.Node {
	t.Helper()
	n, err := meros.New(cfg)
	require.NoError(t, err)
	return n
}

func freeAddress(t *testing.T) string {
	p, err := ports.Keep()
	require.NoError(t, err)
	t.Cleanup(p.Free)
	return p.Address()
}

// request sends one request and follows no redirect.
func request(t *testing.T, method, url, body string) (status int, answer string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")
	if password, ok := req.URL.User.Password(); ok {
		req.SetBasicAuth(req.URL.User.Username(), password)
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(b)
}

func awaitText(t *testing.T, url, text string) {
	t.Helper()
	testenv.Eventually(t, url+" shows "+text, func() bool {
		status, answer := request(t, http.MethodGet, url, "")
		return status == http.StatusOK && strings.Contains(answer, text)
	})
}

func TestNodeZeroConfig(t *testing.T) {
	t.Parallel()
	n := newNode(t, meros.Config{})
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/state", nil))
	require.Equal(t, http.StatusServiceUnavailable, w.Code)

	stop := run(t, n)
	awaitText(t, "http://"+n.Addr()+"/slaves", string(n.Slave().ID()))
	require.NoError(t, stop())
	require.ErrorContains(t, n.Run(t.Context()), "twice")
	require.ErrorContains(t, n.Register("late", idle), "has stopped")
}

// The slave's free port is advertised under the node's host name, which a certificate can state.
func TestNodeAdvertisesItsHostForTheSlave(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	n := newNode(t, meros.Config{Listen: address, Advertise: strings.Replace(address, "127.0.0.1", "localhost", 1)})
	run(t, n)
	awaitText(t, "http://"+address+"/slaves", "slave(1)@localhost:")
}

func TestNodeConfigErrors(t *testing.T) {
	t.Parallel()
	three := []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}
	for want, cfg := range map[string]meros.Config{
		`Config.Listen "5050": must be host:port`:        {Listen: "5050"},
		`Config.Advertise "": must be a host:port at`:    {Listen: ":5050"},
		`Config.Advertise "a:0"`:                         {Advertise: "a:0"},
		`a master keeps its address`:                     {Dir: "d", Listen: "127.0.0.1:0"},
		`Config.Dir "": is required`:                     {Listen: three[0], Masters: three},
		`must contain this node's address 127.0.0.1:505`: {Dir: "d", Masters: three},
		`Config.Masters[1] "b": must be host:port`:       {Masters: []string{"a:1", "b"}},
		`Config.Masters[1] "a:1": must not repeat`:       {Masters: []string{"a:1", "a:1"}},
		`when NoMaster is set`:                           {NoMaster: true},
		`HeartbeatTimeout`:                               {Raft: raft.Config{HeartbeatTimeout: -1}},
		`MaxTasks`:                                       {Slave: slave.Config{MaxTasks: -1}},
	} {
		_, err := meros.New(cfg)
		require.ErrorContains(t, err, want)
	}
}

func TestNodeDirIsLocked(t *testing.T) {
	t.Parallel()
	cfg := meros.Config{Dir: t.TempDir(), Listen: freeAddress(t), NoSlave: true}
	stop := run(t, newNode(t, cfg))
	require.ErrorContains(t, newNode(t, cfg).Run(t.Context()), cfg.Dir+" is in use by another node")
	require.NoError(t, stop())
	run(t, newNode(t, cfg))
}

func idle(ctx context.Context, _ service.Env) error {
	<-ctx.Done()
	return nil
}

func TestRegisterErrors(t *testing.T) {
	t.Parallel()
	n := newNode(t, meros.Config{})
	for _, name := range []string{"", "..", "a/b", "a b", "é", strings.Repeat("a", 64)} {
		require.ErrorContains(t, n.Register(name, idle), "the name must have", name)
	}
	require.ErrorContains(t, n.Register("a", nil), "must not be nil")
	require.NoError(t, n.Register("a", idle))
	require.ErrorContains(t, n.Register("a", idle), "already registered")
}

// A framework that was replaced runs again with a new store; one that fails stops the node.
func TestRegisterRerunsOnlyReplacedFrameworks(t *testing.T) {
	t.Parallel()
	n := newNode(t, meros.Config{NoSlave: true})
	broken := errors.New("broken")
	var stores []store.Store
	require.NoError(t, n.Register("f", func(_ context.Context, env service.Env) error {
		if stores = append(stores, env.Store); len(stores) == 1 {
			return store.ErrFenced
		}
		return broken
	}))
	err := n.Run(t.Context())
	require.ErrorIs(t, err, broken)
	require.ErrorContains(t, err, "framework f")
	require.Len(t, stores, 2)
	require.NotSame(t, stores[0], stores[1])
}

// When the leading instance's node dies, another instance takes over with the same store.
func TestRegisterFailsOver(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	var leader, leaders atomic.Int64
	c := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: -1, Setup: func(i int, n *meros.Node) {
		require.NoError(t, n.Register("count", service.Scheduler(func(env service.Env) (framework.Scheduler, error) {
			return framework.Funcs{OnSubscribed: func(_ context.Context, s *framework.Session) error {
				store.Bind(env.Store, s)
				env.Store.Commit([]store.Change{{Key: n.Addr(), Value: []byte("led")}}, func(uint64, error) {})
				env.Store.List("", func(entries []store.Entry, err error) {
					if err == nil {
						leader.Store(int64(i))
						leaders.Store(int64(len(entries)))
					}
				})
				return nil
			}}, nil
		})))
	}})
	testenv.Eventually(t, "an instance leads", func() bool { return leaders.Load() == 1 })
	c.Kill(int(leader.Load()))
	testenv.Eventually(t, "the next one sees both entries", func() bool { return leaders.Load() == 2 })
}

// Every node answers under the host's prefix, whichever master and whichever instance leads.
func TestHandlerUnderPrefix(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: 4, Setup: func(_ int, n *meros.Node) {
		require.NoError(t, n.Register("marathon", marathon.Service(marathon.Config{})))
		require.NoError(t, n.Register("chronos", chronos.Service(chronos.Config{})))
	}})
	for i := range c.Len() {
		h := c.Node(i).Handler()
		mux := http.NewServeMux()
		mux.Handle("/cluster/", h)
		mux.Handle("/tenants/{name}/cluster/", h)
		mux.Handle("/stripped/", http.StripPrefix("/stripped", h))
		host := httptest.NewServer(mux)
		defer host.Close()
		if i == 0 {
			awaitText(t, host.URL+"/cluster/service/marathon/v2/apps", "apps")
			status, answer := request(t, http.MethodPost, host.URL+"/cluster/service/marathon/v2/apps", `{"id":"/web","cmd":"true","instances":0}`)
			require.Equal(t, http.StatusCreated, status, answer)
		}
		for _, prefix := range []string{"/cluster", "/tenants/a/cluster", "/stripped"} {
			base := host.URL + prefix
			awaitText(t, base+"/service/marathon/v2/apps", `"/web"`)
			awaitText(t, base+"/service/chronos/v1/scheduler/jobs", "[]")
			status, _ := request(t, http.MethodGet, base+"/service/other/", "")
			require.Equal(t, http.StatusNotFound, status)
			if c.Node(i).Master() != nil {
				awaitText(t, base+"/slaves", "node3")
				awaitText(t, base+"/ui/", "<html")
			}
		}
	}
	code, answer := request(t, http.MethodGet, "http://"+c.Node(3).Addr()+"/members", "")
	require.Equal(t, http.StatusServiceUnavailable, code, "a client must go on to a master's address")
	require.Contains(t, answer, "this node runs no master")

	follower := c.Masters()[(c.Leader()+1)%3]
	status, _ := request(t, http.MethodGet, "http://"+follower+"/slaves", "")
	require.Equal(t, http.StatusTemporaryRedirect, status, "the master's own port redirects, as Mesos' does")
}

// The program's own users reach the leader as themselves, through any node.
func TestHandlerKeepsTheCallersIdentity(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: 4,
		Configure: func(_ int, cfg *meros.Config) {
			cfg.Authenticator = access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) {
				if r.URL == nil {
					return access.Principal{}, nil
				}
				return access.Principal{Name: r.URL.Query().Get("user")}, nil
			})
			cfg.Authorizer = access.AuthorizerFunc(func(_ context.Context, p access.Principal, a access.Action, o access.Object) error {
				if p.Name == "ann" || p.In(access.GroupLocal) && a != access.ViewCluster && a != access.UseService {
					return nil
				}
				return &access.Denial{Principal: p, Action: a, Object: o}
			})
		},
		Setup: func(_ int, n *meros.Node) {
			require.NoError(t, n.Register("who", func(ctx context.Context, env service.Env) error {
				env.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					p, _ := access.PrincipalFrom(r.Context())
					_, _ = io.WriteString(w, "hello "+p.Name)
				}))
				return idle(ctx, env)
			}))
		}})
	for i := range c.Len() {
		host := httptest.NewServer(c.Node(i).Handler())
		defer host.Close()
		pages := map[string]string{"/service/who/": "hello ann"}
		if c.Node(i).Master() != nil {
			pages["/slaves"] = "node3"
		}
		for path, text := range pages {
			awaitText(t, host.URL+path+"?user=ann", text)
			for _, base := range []string{host.URL, "http://" + c.Node(i).Addr()} {
				status, answer := request(t, http.MethodGet, base+path+"?user=bob", "")
				require.Equal(t, http.StatusForbidden, status, "node %d, %s: %s", i, base+path, answer)
			}
		}
		if c.Node(i).Master() == nil {
			awaitText(t, host.URL+"/state?user=ann", "node3")
			status, answer := request(t, http.MethodGet, host.URL+"/state?user=bob", "")
			require.Equal(t, http.StatusForbidden, status, "a worker's slave API: %s", answer)
			status, answer = request(t, http.MethodGet, host.URL+"/state", "")
			require.Equal(t, http.StatusUnauthorized, status, "a worker's slave API: %s", answer)
		}
	}
}

// An Authenticator that does not know a caller leaves it to the cluster, on a slave's port too.
func TestSlaveKeepsItsCallersBesideAnAuthenticator(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	address := ln.Addr().String()
	clustertest.Start(t, clustertest.Config{Masters: 1, Slaves: 1,
		Configure: func(_ int, cfg *meros.Config) {
			cfg.Slave.Listener = ln
			cfg.Authenticator = access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) {
				if _, password, ok := r.BasicAuth(); ok && password != "right" {
					return access.Principal{}, errors.New("wrong password")
				}
				return access.Principal{}, nil
			})
		}})
	awaitText(t, "http://"+address+"/state", "node0")
	status, answer := request(t, http.MethodGet, "http://ann:wrong@"+address+"/state", "")
	require.Equal(t, http.StatusUnauthorized, status)
	require.Contains(t, answer, "wrong password")
}
