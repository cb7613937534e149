//go:build integration

package slips

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

var productMasters = []string{masterAddress, "127.0.0.1:2", "127.0.0.1:3"}

// A product is a world of three identical nodes, each with a Marathon and a Chronos. A node that stops
// with an error fails the test.
type product struct {
	world
	dir      string
	replicas [3]replica
	atStart  func(*chronos.Chronos) // called before each Run, if set
	register func(*meros.Node)      // adds frameworks to each node that starts, if set
}

type replica struct {
	stop     func()
	masters  *client.Client
	marathon *marathon.Marathon
	chronos  *chronos.Chronos
	stores   [2]store.Store // of those two
}

func withProduct(t *testing.T, play func(*testing.T, *product)) {
	testenv.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		p := &product{dir: synccluster.MemoryDir(t)}
		p.network = memtransport.New()
		p.t, p.nodes = t, make([]*meros.Node, len(p.replicas))
		p.api = &api{probes: []probe{{apps, "/v2/apps", "id", []string{"version"}}, {apps, "/v2/pods", "id", []string{"version"}},
			{cron, "/v1/scheduler/jobs", "name", []string{"command", "schedule", "successCount"}}}}
		dial.Substitute = p.network.From("127.0.0.1").Dial
		p.startAll()
		defer p.stopAll()
		play(t, p)
	})
}

func (p *product) start(n int) {
	t, r := p.t, &p.replicas[n]
	executors, err := p.network.Listen(t.Context(), fmt.Sprint("127.0.0.1:", 20+n))
	require.NoError(t, err)
	network := p.network.From("127.0.0.1")
	node, err := meros.New(meros.Config{Dir: filepath.Join(p.dir, fmt.Sprint(n)), Listen: productMasters[n], Masters: productMasters,
		Logger: slog.New(slog.NewTextHandler(&p.log, nil)), Master: master.Config{Network: network},
		Slave: slave.Config{Hostname: fmt.Sprint("host", n), Resources: resource.Must("cpus:16;mem:4096;disk:4096;ports:[31000-31099]"),
			Network: network, Listen: fmt.Sprint("127.0.0.1:", 10+n), Runner: &isolationtest.Runner{}, Executors: executors,
			DiskHeadroom: -1, MinFreeDisk: -1}})
	require.NoError(t, err)

	require.NoError(t, node.Register("marathon", func(ctx context.Context, env service.Env) error {
		m, err := marathon.New(marathon.Config{Store: env.Store, Framework: env.Merge(framework.Config{Roles: []string{"*", "db"}}),
			Logger: env.Framework.Logger, StrictCompat: true})
		require.NoError(t, err)
		r.marathon, r.stores[0] = m, env.Store
		env.Handle(m.Handler())
		return m.Run(ctx)
	}))
	require.NoError(t, node.Register("chronos", func(ctx context.Context, env service.Env) error {
		c, err := chronos.New(chronos.Config{Store: env.Store, Framework: env.Framework})
		require.NoError(t, err)
		r.chronos, r.stores[1] = c, env.Store
		if p.atStart != nil {
			p.atStart(c)
		}
		env.Handle(c.Handler())
		return c.Run(ctx)
	}))

	if p.register != nil {
		p.register(node)
	}

	r.masters, err = meros.NewClient(node)
	require.NoError(t, err)
	p.nodes[n] = node
	running := synccluster.Start(t.Context(), node.Run)
	r.stop = func() {
		r.stop = func() {}
		r.masters.Close()
		assert.NoError(t, running.Stop(), "node %d", n)
		_ = executors.Close()
	}
}

func (p *product) startAgain(r *replica) {
	synctest.Wait()
	p.start(slices.IndexFunc(p.replicas[:], func(other replica) bool { return other.masters == r.masters }))
}

func (p *product) startAll() {
	for n := range p.replicas {
		p.start(n)
	}
	time.Sleep(30 * time.Second)
	synctest.Wait() // unlike a sleep, this orders the services' writes to the replicas before our reads
}

func (p *product) stopAll() {
	for n := range p.replicas {
		p.replicas[n].stop()
	}
}

func (p *product) restart() {
	p.stopAll()
	p.startAll()
}

// find returns a replica on which a framework leads, or stands by.
func (p *product) find(prefix string, leads bool) *replica {
	synctest.Wait() // a service may have started again
	n := slices.IndexFunc(p.replicas[:], func(r replica) bool {
		if prefix == cron {
			return r.chronos.Leading() == leads
		}
		return (r.marathon.Describe() != "another instance leads\n") == leads
	})
	require.NotEqual(p.t, -1, n, "%s has no leader", prefix)
	return &p.replicas[n]
}

func (p *product) leadingMaster() *master.Master {
	n := slices.IndexFunc(p.nodes, func(n *meros.Node) bool {
		_, leads := n.Master().Leading()
		return leads
	})
	require.NotEqual(p.t, -1, n, "no master leads")
	return p.nodes[n].Master()
}

// ctx bounds a call that might hang.
func (p *product) ctx() context.Context {
	ctx, cancel := context.WithTimeout(p.t.Context(), 2*time.Minute)
	p.t.Cleanup(cancel)
	return ctx
}

func (p *product) await(call func(done func(error))) error {
	result := make(chan error, 1)
	call(func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-p.ctx().Done():
		p.t.Fatal("a call was never answered")
		return nil
	}
}
