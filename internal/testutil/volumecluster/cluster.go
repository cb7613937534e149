// Package volumecluster runs a master, two slaves, Marathon and a controller in virtual time, for
// tests of package volumes. Tasks are fakes, but the volumes' files are real. A cluster needs
// dial.Substitute, so only one can run at a time.
package volumecluster

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/volumes"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

const (
	// Marathon is not the default name, which no call may assume.
	Marathon = "apps"
	// Ash gets the volumes at first. Birch shares the master's node.
	Birch, Ash offer.SlaveID = "s-1", "s-2"
	// Address is where clients reach the master, through the interceptor.
	Address = "127.0.0.1:2"

	masterAddress = "127.0.0.1:1" // in memory, like every address here
	fileName      = "rows"
)

// A Cluster belongs to one test in a synctest bubble.
type Cluster struct {
	*volumes.Client
	Masters *client.Client

	t         *testing.T
	dir       string
	network   *memtransport.Network
	intercept atomic.Value // an Interceptor
	stopAsh   func()
}

// An Interceptor gets each HTTP request, and may pass it on to its real server.
type Interceptor func(w http.ResponseWriter, r *http.Request, server http.Handler)

// New returns a cluster without volumes. Set dial.Substitute to its Dial, and then start it.
func New(t *testing.T) *Cluster {
	return &Cluster{t: t, dir: synccluster.MemoryDir(t), network: memtransport.New()}
}

// Dial takes HTTP connections to the interceptor.
func (c *Cluster) Dial(ctx context.Context, address string) (net.Conn, error) {
	if address != masterAddress { // frameworks speak the nodes' protocol there
		address = Address
	}
	return c.network.From("127.0.0.1").Dial(ctx, address)
}

// Start runs the nodes until the test ends.
func (c *Cluster) Start() {
	c.startProxy()
	c.startNode(Birch, meros.Config{Listen: masterAddress, Master: master.Config{Election: election.Standalone(), Network: c.network, MesosCompat: true}})
	c.stopAsh = c.startNode(Ash, meros.Config{NoMaster: true, Masters: []string{masterAddress}})

	var err error
	c.Masters, err = client.New(client.Config{Masters: []string{Address}})
	require.NoError(c.t, err)
	c.t.Cleanup(c.Masters.Close)
	c.Client = volumes.New(c.Masters, volumes.Config{Marathon: Marathon})
}

func (c *Cluster) startProxy() {
	local := c.network.From("127.0.0.1")
	transport := &http.Transport{DialContext: func(ctx context.Context, _, to string) (net.Conn, error) { return local.Dial(ctx, to) }}
	forward := &httputil.ReverseProxy{Transport: transport, ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", r.In.Host
		if r.In.Host == Address {
			r.Out.URL.Host = masterAddress
		}
		r.Out.Header.Del("Upgrade") // a tunnel would hide its requests
	}}
	proxy := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if intercept, _ := c.intercept.Load().(Interceptor); intercept != nil {
			intercept(w, r, forward)
		} else {
			forward.ServeHTTP(w, r)
		}
	})}

	listener, err := c.network.Listen(c.t.Context(), Address)
	require.NoError(c.t, err)
	go func() { _ = proxy.Serve(listener) }()
	c.t.Cleanup(func() {
		_ = proxy.Close()
		transport.CloseIdleConnections()
		time.Sleep(time.Second) // servers linger after a request that they have not read
		synctest.Wait()
	})
}

// Intercept replaces the interceptor, which may be nil.
func (c *Cluster) Intercept(i Interceptor) { c.intercept.Store(i) }

func (c *Cluster) startNode(id offer.SlaveID, cfg meros.Config) (stop func()) {
	number := strings.TrimPrefix(string(id), "s-")
	executors, err := c.network.Listen(c.t.Context(), "127.0.0.1:2"+number)
	require.NoError(c.t, err)
	cfg.Dir = filepath.Join(c.dir, string(id))
	cfg.Slave = slave.Config{Hostname: "host" + number, Resources: resource.Must("cpus:4;mem:4096;disk:4096;ports:[31000-31099]"),
		Network: c.network.From("127.0.0.1"), Listen: "127.0.0.1:1" + number, Runner: &isolationtest.Runner{}, Executors: executors,
		DiskHeadroom: -1, MinFreeDisk: -1}
	node, err := meros.New(cfg)
	require.NoError(c.t, err)
	if !cfg.NoMaster {
		c.registerFrameworks(node)
	}

	stop = synccluster.Run(c.t, node.Run)
	select {
	case <-node.Ready():
	case <-time.After(time.Minute):
		c.t.Fatalf("node %s is not ready", id)
	}
	require.Equal(c.t, id, node.Slave().ID())
	return stop
}

func (c *Cluster) registerFrameworks(node *meros.Node) {
	roles := framework.Config{Roles: []string{"db"}}
	require.NoError(c.t, node.Register(Marathon, marathon.Service(marathon.Config{Framework: roles})))

	kind := controller.Kind[int, int]{Name: "store", Reconcile: func(_ *controller.Object[int, int], p *controller.Pass) error {
		p.Start("main", "", launcher.Task{Role: "db", Slave: Ash, Volumes: []launcher.Volume{{Path: "data", Size: resource.Units(8)}},
			Task: offer.Task{Command: offer.NewCommand("serve"), Resources: resource.Must("cpus:0.1;mem:32")}})
		return nil
	}}
	stores, err := controller.New(kind, controller.Config{Framework: roles})
	require.NoError(c.t, err)
	require.NoError(c.t, node.Register(kind.Name, stores.Serve))
}

// Send makes a request to the master's node, which must succeed.
func (c *Cluster) Send(method, path, body string) {
	c.t.Helper()
	var in any
	if body != "" {
		in = json.RawMessage(body)
	}
	require.NoError(c.t, c.Masters.Do(c.t.Context(), method, path, in, nil))
}

// StopAsh stops that slave, but does not mark it gone.
func (c *Cluster) StopAsh() {
	c.stopAsh()
	time.Sleep(2 * time.Second) // until the master has noticed
}
