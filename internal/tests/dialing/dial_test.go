package dialing

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(task.Funcs(greet, fetch, isRefused))
	os.Exit(m.Run())
}

// greet answers each request with its input.
var greet = task.Func("greet", func(ctx context.Context, greeting string) (struct{}, error) {
	ln, err := net.Listen("tcp", ":"+os.Getenv("PORT0"))
	if err != nil {
		return struct{}{}, err
	}
	context.AfterFunc(ctx, func() { _ = ln.Close() })
	return struct{}{}, http.Serve(ln, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, greeting) }))
})

var fetch = task.Func("fetch", func(ctx context.Context, url string) (string, error) { return get(ctx, task.Dial, url) })

var isRefused = task.Func("is-refused", func(ctx context.Context, address string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	conn, err := task.Dial(ctx, "tcp", address)
	if err == nil {
		return false, conn.Close()
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return true, nil
	}
	return false, err
})

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

func get(ctx context.Context, dial dialFunc, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

// A greeter is a service with one copy, which answers with its name at the virtual port 80.
type greeter struct {
	Host   string
	Access offer.ServiceAccess
}

var greeterKind = controller.Kind[greeter, controller.Rollout]{Name: "greeter", Reconcile: reconcileGreeter}

func reconcileGreeter(o *controller.Object[greeter, controller.Rollout], p *controller.Pass) error {
	server, err := greet.With(task.Options{Resources: resource.Must("cpus:0.5;mem:256")}).Task("", o.Name)
	if err != nil {
		return err
	}
	server.Task.ID, server.Ports = "", 1
	server.Constraints = []launcher.Constraint{{Field: "hostname", Op: launcher.Is, Value: o.Spec.Host}}
	server.Task.Discovery = &offer.Discovery{Name: o.Name, Access: o.Spec.Access, StopDelay: -1,
		Ports: []offer.DiscoveryPort{{Number: controller.FirstPort, VirtualPort: 80}}}
	o.Status = p.Replicas("", controller.Replicas{Task: server, Count: 1})
	return nil
}

// A cluster has a launcher in the role *, and a controller of greeters in the role "web". Its last
// node hosts both.
type cluster struct {
	*clustertest.Cluster
	t        *testing.T
	ctx      context.Context
	jobs     *launcher.Launcher
	greeters *controller.Controller[greeter, controller.Rollout]
}

func start(t *testing.T, cfg clustertest.Config) cluster {
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Timeout)
	t.Cleanup(cancel)
	c := cluster{Cluster: clustertest.Start(t, cfg), t: t, ctx: ctx}
	var err error
	c.jobs, err = launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	c.greeters, err = controller.New(greeterKind, controller.Config{})
	require.NoError(t, err)

	host := c.Node(c.Len() - 1)
	require.NoError(t, host.Register("jobs", c.jobs.Serve))
	require.NoError(t, host.Register(greeterKind.Name, func(ctx context.Context, env service.Env) error {
		env.Framework.Roles = []string{"web"}
		return c.greeters.Serve(ctx, env)
	}))
	return c
}

func (c cluster) serve(name string, spec greeter) {
	_, err := c.greeters.Apply(c.ctx, name, spec)
	require.NoError(c.t, err)
}

func (c cluster) requireReaches(dial dialFunc, name string) {
	c.t.Helper()
	got, err := get(c.ctx, dial, "http://"+name+".meros/")
	require.NoError(c.t, err)
	require.Equal(c.t, name, got)
}

// Node 0 has only a master, and the others are workers.
func TestDial_FromFunctionsAndNodes(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := start(t, clustertest.Config{Slaves: 3, Configure: func(i int, cfg *meros.Config) { cfg.NoSlave = i == 0 }})
	c.serve("hello", greeter{Host: "node1"})

	for _, warm := range []bool{false, true} {
		got, err := fetch.With(task.Options{Warm: warm}).Call(c.ctx, c.jobs, "", "http://hello.meros/")
		require.NoError(t, err)
		require.Equal(t, "hello", got)
	}
	for i := range c.Len() {
		c.requireReaches(c.Node(i).Dial, "hello")
	}
	_, err := get(c.ctx, task.Dial, "http://hello.meros/")
	require.ErrorContains(t, err, "use meros.Node.Dial")

	c.Kill(0)
	c.requireReaches(c.Node(2).Dial, "hello")
	_, err = get(c.ctx, c.Node(0).Dial, "http://hello.meros/")
	require.ErrorContains(t, err, "the node has stopped")
}

// The only copy runs beside the leader, and outlives that node's process.
func TestDial_AfterTheLeaderDies(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := start(t, clustertest.Config{Masters: 3, Slaves: 4})
	leader := c.Leader()
	c.serve("hello", greeter{Host: "node" + strconv.Itoa(leader)})
	worker, other := c.Node(3), c.Node((leader+1)%3)
	c.requireReaches(worker.Dial, "hello")
	c.requireReaches(other.Dial, "hello")

	masters, err := meros.NewClient(worker)
	require.NoError(t, err)
	defer masters.Close()
	c.Crash(leader)
	testenv.Eventually(t, "the new leader gives the slave up", func() bool {
		s, err := masters.Endpoints(c.ctx, "hello")
		return err == nil && s.Complete && len(s.Endpoints) == 0
	})

	got, err := fetch.Call(c.ctx, c.jobs, "", "http://hello.meros/")
	require.NoError(t, err)
	require.Equal(t, "hello", got)
	c.requireReaches(worker.Dial, "hello")
	c.requireReaches(other.Dial, "hello")
}
