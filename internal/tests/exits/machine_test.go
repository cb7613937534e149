//go:build integration

package exits

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/function"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

const machineSize = "cpus:16;mem:16384;disk:16384;ports:[31000-31099]"

// A machine has a slave, which may be started several times.
type machine struct {
	*node
	c               *cluster
	name, ip, token string
	cfg             slave.Config
	kernel          *kernel
	attachesVolumes bool // its slave prepares containers, as for real ones
}

var (
	permanent  = slave.Config{}
	autoscaled = slave.Config{Ephemeral: true, Leave: true}
)

func (c *cluster) newMachine(name, token string, cfg slave.Config) *machine {
	m := &machine{c: c, name: name, ip: fmt.Sprint("127.0.1.", c.hosts.Add(1)), token: token, cfg: cfg}
	m.boot()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.machines = append(c.machines, m)
	return m
}

func (c *cluster) join(name string, cfg slave.Config) *machine {
	m := c.newMachine(name, c.slaveToken, cfg)
	require.NoError(c.t, m.start())
	return m
}

func (c *cluster) allMachines() []*machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.machines)
}

// start returns once the slave has registered.
func (m *machine) start() (err error) {
	cfg := m.cfg
	cfg.Hostname, cfg.Listen = m.name, m.ip+":1"
	cfg.Resources = resource.Must(machineSize)
	cfg.Network = m.c.network.From(m.name)
	cfg.Runner = m.kernel
	cfg.DiskHeadroom, cfg.MinFreeDisk = -1, -1
	if cfg.Executors, err = m.c.network.Listen(m.c.t.Context(), m.ip+":2"); err != nil {
		return err
	}

	if m.node, err = m.c.startNode(m.name, cfg.Listen, m.token, meros.Config{NoMaster: true, Slave: cfg}); err != nil {
		_ = cfg.Executors.Close()
		return err
	}
	return m.awaitReady()
}

// vanish ends machines without a word to the master.
func vanish(machines ...*machine) {
	for _, m := range machines {
		m.c.network.Cut(m.name, masterHost)
		m.c.network.Reset(m.name, masterHost)
		m.kernel.halt()
	}
	for _, m := range machines {
		go func() { _ = m.stop() }()
	}
}

// A kernel runs a goroutine for each container, until the machine is halted.
type kernel struct {
	isolationtest.Runner
	m         *machine
	up        context.Context
	halt      func()
	processes sync.Map    // by container, each a *process
	broken    atomic.Bool // no task can start
}

type process struct {
	kind      string
	terminate func()
}

// stopTime is how long a command takes to obey its stop signal.
const stopTime = 2 * time.Second

func (m *machine) boot() {
	m.kernel = &kernel{m: m}
	m.kernel.up, m.kernel.halt = context.WithCancel(m.c.t.Context())
}

func (k *kernel) Enforces() []isolation.Feature {
	if k.m.attachesVolumes {
		return []isolation.Feature{isolation.FeatureVolumes, isolation.FeatureLease}
	}
	return k.Runner.Enforces()
}

type machineKey struct{}

// warmHost has the newest warm worker, whose calls do not inherit its context.
var warmHost atomic.Pointer[machine]

func (k *kernel) Start(spec *isolation.Spec, recovered bool) {
	assert.NoError(k.m.c.t, os.MkdirAll(spec.Sandbox, 0o700))
	for _, name := range []string{"stdout", "stderr"} {
		assert.NoError(k.m.c.t, os.WriteFile(filepath.Join(spec.Sandbox, name), nil, 0o600))
	}
	k.Runner.Start(spec, recovered)

	ctx, terminate := context.WithCancel(context.WithValue(k.up, machineKey{}, k.m))
	p := &process{terminate: terminate}
	if spec.Command != nil {
		words := strings.Fields(spec.Command.Value + " " + strings.Join(spec.Command.Arguments, " "))
		p.kind = words[len(words)-1]
	}
	k.processes.Store(spec.Container, p)

	go func() {
		defer k.processes.Delete(spec.Container)
		var exit offer.Exit
		if k.execute(ctx, spec, p.kind) != nil {
			exit.Code = 1
		}
		if k.up.Err() == nil {
			k.Exit(spec.Container, exit)
		}
	}()
}

func (k *kernel) Kill(container string, sure bool) {
	p, alive := k.processes.Load(container)
	if alive {
		p.(*process).terminate()
	}
	if sure || !alive {
		k.Runner.Kill(container, sure)
	}
}

// execute runs a warm worker, a function, or the command "serve KIND" or "work KIND".
func (k *kernel) execute(ctx context.Context, spec *isolation.Spec, kind string) error {
	switch {
	case k.broken.Load():
		return os.ErrNotExist
	case spec.Task == "":
		for _, v := range spec.Environment { // only one worker starts at a time
			if slices.Contains([]string{"MEROS_EXECUTOR_TOKEN", "MESOS_FRAMEWORK_ID", "MESOS_EXECUTOR_ID"}, v.Name) {
				k.m.c.t.Setenv(v.Name, v.Value)
			}
		}
		k.m.c.t.Setenv("MEROS_EXECUTOR_SOCKET", k.m.ip+":2")
		warmHost.Store(k.m)
		return functions[spec.Function](ctx, function.Task{})
	case spec.Function != "":
		call := function.Task{Task: string(spec.Task), Container: spec.Container, Sandbox: spec.Sandbox}
		call.Envelope, call.Data = envelope.Split(spec.Data)
		return functions[spec.Function](ctx, call)
	}

	defer retry.Sleep(k.up, stopTime)
	if strings.Contains(spec.Command.Value, "serve") {
		k.m.recordStart(kind)
		<-ctx.Done()
		return ctx.Err()
	}
	return work(ctx, kind)
}

// work succeeds once the test lets it, unless it is stopped before.
func work(ctx context.Context, kind string) error {
	m, known := ctx.Value(machineKey{}).(*machine)
	if !known {
		m = warmHost.Load()
	}
	m.recordStart(kind)
	select {
	case <-m.c.finished:
	case <-m.c.t.Context().Done():
	case <-ctx.Done():
	}
	return ctx.Err()
}

func (m *machine) recordStart(kind string) {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	m.c.starts[kind] = append(m.c.starts[kind], m.name)
}

func (c *cluster) startsOf(kind string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.starts[kind])
}

// running counts the live commands of a kind.
func (c *cluster) running(kind string) (n int) {
	for _, m := range c.allMachines() {
		for _, p := range m.kernel.processes.Range {
			if p.(*process).kind == kind {
				n++
			}
		}
	}
	return n
}

// A cloud is a provider of pools.
type cloud struct{ c *cluster }

func (cloud) List(context.Context, pool.Scope) ([]pool.Machine, error) { return nil, nil }

func (p cloud) Create(_ context.Context, r pool.Request) (pool.Machine, error) {
	attributes, err := offer.ParseAttributes(r.Attributes)
	if err != nil {
		return pool.Machine{}, err
	}
	return pool.Machine{Key: r.Key, ID: r.Key}, p.c.newMachine(r.Key, r.JoinToken, slave.Config{Attributes: attributes}).start()
}

func (p cloud) Delete(_ context.Context, _ pool.Scope, deleted pool.Machine) error {
	for _, m := range p.c.allMachines() {
		if m.name == deleted.Key {
			vanish(m)
		}
	}
	return nil
}
