//go:build integration

package careless

import (
	"context"
	"net"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

const masterAddress = "master:5050"

func masters() []string           { return []string{masterAddress} }
func small() resource.Resources   { return resource.Must("cpus:0.1;mem:32") }
func labels() []resource.Label    { return []resource.Label{{Key: "team", Value: "a"}} }
func payload() []byte             { return []byte(`"payload"`) }
func oneCPU() resource.Quantities { return resource.Must("cpus:1").Quantities() }

// newTask returns a task that runs until it is killed if its ID begins with "long".
func newTask(id string) offer.Task {
	return offer.Task{ID: offer.TaskID(id), Resources: small(), Command: offer.NewCommand("echo", id), Labels: labels()}
}

// A network is a plug-in of the named package, or of none.
type network struct {
	h  *host
	of string
}

func (n network) Listen(ctx context.Context, address string) (net.Listener, error) {
	return n.h.network.Listen(ctx, address)
}

func (n network) Dial(ctx context.Context, address string) (net.Conn, error) {
	if n.of != "" {
		n.h.at(n.of + ".Network.Dial")
	}
	c, err := n.h.network.From("client").Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return tappedConn{c, n.h}, nil
}

func (h *host) masterConfig() master.Config {
	return master.Config{Election: election.Standalone(), Listen: masterAddress, Network: network{h: h}, Insecure: true,
		MinAllocatable: []resource.Quantities{small().Quantities()}}
}

func (h *host) slaveConfig() slave.Config {
	executors, err := h.network.Listen(context.Background(), "slave:0")
	require.NoError(h, err)
	runner := &isolationtest.Runner{OnStart: func(spec *isolation.Spec) isolationtest.Script {
		if strings.HasPrefix(string(spec.Task), "long") {
			return isolationtest.Script{}
		}
		return isolationtest.Script{Exit: &offer.Exit{}}
	}}
	return slave.Config{WorkDir: testenv.WorkDir(h), Masters: masters(), Network: network{h: h}, Insecure: true, Hostname: "slave",
		Runner: runner, Executors: executors, Resources: resource.Must("cpus:8;mem:4096;disk:4096;ports:[31000-31009]")}
}

func (h *host) frameworkConfig() framework.Config {
	return framework.Config{Name: "careless", Roles: []string{"a"}, Labels: labels(), Masters: masters(), Network: network{h: h}, Insecure: true}
}

// startCluster starts a master and a slave that the host treats with care.
func (h *host) startCluster() (*master.Master, *slave.Slave) {
	m := h.startMaster()
	s, err := slave.New(h.slaveConfig())
	require.NoError(h, err)
	h.run(s.Run)
	h.until("the slave", func() bool { return s.ID() != "" })
	return m, s
}

func (h *host) startMaster() *master.Master {
	m, err := master.New(h.masterConfig())
	require.NoError(h, err)
	h.run(m.Run)
	require.NoError(h, m.AwaitLeadership(h.ctx))
	return m
}

// submit runs tasks by a launcher that the host treats with care.
func (h *host) submit(tasks ...launcher.Task) *launcher.Launcher {
	l, err := launcher.New(launcher.Config{})
	require.NoError(h, err)
	require.NoError(h, l.Submit(tasks...))
	h.run(func(ctx context.Context) error { return l.Run(ctx, h.frameworkConfig()) })
	return l
}
