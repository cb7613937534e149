package synccluster

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// A process is a slave or a framework, which keeps its name across restarts.
type process struct {
	*synccluster.Process
	name string
}

func (p *process) stop(t *testing.T) { require.NoError(t, p.Stop(), p.name) }

// A cluster is all of it. It is driven by the bubble's first goroutine.
type cluster struct {
	*synccluster.Cluster
	t         *testing.T
	random    *rand.Rand
	network   *network
	addresses []string // of masters
	writes    int

	slaves     []*process
	runners    []*isolationtest.Runner
	work       []string // folders of slaves
	frameworks []*program
	fprocs     []*process

	mu     sync.Mutex
	starts map[offer.TaskID]int // processes of tasks, on any slave
	faults int
	reigns map[uint64]int // who led in it
}

const (
	slaves     = 4
	frameworks = 2
	jobs       = 80 // of each framework
)

// newMasters starts a cluster without slaves and frameworks.
func newMasters(t *testing.T, seed uint64) *cluster {
	c := &cluster{t: t, random: rand.New(rand.NewPCG(seed, 0x74696572)), network: newNetwork(), starts: map[offer.TaskID]int{}, reigns: map[uint64]int{}}
	c.Cluster = synccluster.New(t, c.network.Network, synccluster.MemoryDir)
	c.Raft = raft.Config{SnapshotThreshold: 64, SnapshotInterval: 10 * time.Second, TrailingLogs: 16}
	c.NewMaster = c.newMaster
	c.addresses = c.StartAll()
	return c
}

func newCluster(t *testing.T, seed uint64) *cluster {
	c := newMasters(t, seed)
	for i := range slaves {
		c.slaves = append(c.slaves, &process{name: fmt.Sprintf("s%d", i+1)})
		c.work = append(c.work, synccluster.MemoryDir(t))
		c.runners = append(c.runners, c.newRunner(rand.New(rand.NewPCG(seed, uint64(i)))))
		c.startSlave(i)
	}
	for i := range frameworks {
		c.frameworks = append(c.frameworks, newProgram(fmt.Sprintf("f%d", i+1), jobs))
		c.fprocs = append(c.fprocs, &process{name: fmt.Sprintf("f%d", i+1)})
		c.startFramework(i)
	}
	return c
}

func (c *cluster) newMaster(i int, cfg master.Config) (*master.Master, error) {
	cfg.Network = c.network.from(synccluster.Host(i))
	cfg.Logger = slog.New(&boundedLog{t: c.t, host: synccluster.Host(i)})
	cfg.Hooks.Elected = func(reign uint64) { c.elected(i, reign) }
	return master.New(cfg)
}

// elected sees each reign: it is one master's.
func (c *cluster) elected(i int, reign uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if who, again := c.reigns[reign]; again {
		c.t.Errorf("reign %d is of %s and of %s", reign, synccluster.Host(who), synccluster.Host(i))
	}
	c.reigns[reign] = i
}

// newRunner makes the containers of a machine: they outlive the slave's process and end by themselves.
func (c *cluster) newRunner(random *rand.Rand) *isolationtest.Runner {
	r := &isolationtest.Runner{}
	r.OnStart = func(spec *isolation.Spec) isolationtest.Script {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.starts[spec.Task]++
		if random.IntN(30) == 0 {
			return isolationtest.Script{Fail: offer.ReasonContainerLaunchFailed}
		}
		exit := offer.Exit{}
		if random.IntN(20) == 0 {
			exit.Code = 1
		}
		id := spec.Container
		time.AfterFunc(time.Duration(random.Int64N(int64(40*time.Second))), func() { r.Exit(id, exit) })
		return isolationtest.Script{}
	}
	return r
}

func (c *cluster) startSlave(i int) {
	name := c.slaves[i].name
	executors, err := c.network.Listen(c.t.Context(), name+":0")
	require.NoError(c.t, err)
	s, err := slave.New(slave.Config{WorkDir: c.work[i], Masters: c.addresses, Network: c.network.from(name), Hostname: name, Runner: c.runners[i],
		Executors: executors, Resources: resource.Must("cpus:4;mem:4096;ports:[31000-31099]")})
	require.NoError(c.t, err)
	c.slaves[i].Process = synccluster.Start(c.t.Context(), s.Run)
}

func (c *cluster) startFramework(i int) {
	p := c.frameworks[i]
	s, err := framework.New(framework.Config{Name: p.name, ID: p.remembered(), Masters: c.addresses, Network: c.network.from(p.name),
		FailoverTimeout: time.Hour}, p)
	require.NoError(c.t, err)
	p.use(s)
	c.fprocs[i].Process = synccluster.Start(c.t.Context(), s.Run)
}

// divided says where the masters do not agree on the one that leads.
func (c *cluster) divided() string {
	leaders := c.Leaders()
	if len(leaders) != 1 {
		return fmt.Sprintf("%d masters lead", len(leaders))
	}
	for i, e := range c.Electors {
		if p, known := e.Leader(); !known || p.ID != c.Peers[leaders[0]].ID {
			return fmt.Sprintf("%s leads, and %s knows of %q", c.Peers[leaders[0]].ID, c.Peers[i].ID, p.ID)
		}
	}
	return ""
}

// names are the hosts.
func (c *cluster) names() (out []string) {
	for i := range c.Masters {
		out = append(out, synccluster.Host(i))
	}
	for _, p := range slices.Concat(c.slaves, c.fprocs) {
		out = append(out, p.name)
	}
	return out
}

// await waits for something that must come true.
func (c *cluster) await(what string, limit time.Duration, cond func() string) {
	c.t.Helper()
	for end := time.Now().Add(limit); ; time.Sleep(time.Second) {
		why := cond()
		if why == "" {
			return
		}
		require.True(c.t, time.Now().Before(end), "%s: %s", what, why)
	}
}
