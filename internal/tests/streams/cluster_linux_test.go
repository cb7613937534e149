//go:build integration

package streams

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A setUp says how a cluster differs from one master and one slave that clients dial.
type setUp struct {
	threeMasters bool
	proxied      bool   // clients reach the slave only through a proxy
	tunnelled    bool   // clients reach the slave only through the leader
	smallDisk    bool   // the slave's work directory is on a disk of its own
	isolators    string // besides process
	slaveCommit  string // of the slave's build; empty for this tree
}

// A cluster is shared by the cells of one condition.
type cluster struct {
	*harness.Cluster
	t       *testing.T
	masters map[string]*proc.Process // by address
	client  *client.Client
	tasks   *controller.Controller[taskSpec, struct{}]
	env     []string // of commands

	slave        *proc.Process
	slaveArgs    []string
	slaveAddress string // for clients
	proxy        *proxy
}

// Each slave offers its own ports, below those that package ports hands out.
const firstPort, portsPerSlave = 12000, 100

var slaves atomic.Int64

func startCluster(t *testing.T, s setUp) *cluster {
	testenv.Root(t)
	testenv.Programs(t, "flock")
	c := &cluster{Cluster: harness.New(t), t: t, masters: map[string]*proc.Process{}}
	require.NoError(t, os.Mkdir(c.Path("bin"), 0o755))
	require.NoError(t, harness.Install(program(t, ""), c.Path("bin/meros")))
	harness.MustOutput(t, exec.Command(c.Path("bin/meros"), "slurm", "install", c.Path("bin")))

	addresses := []string{harness.Address(t)}
	if s.threeMasters {
		addresses = append(addresses, harness.Address(t), harness.Address(t))
	}
	all := strings.Join(addresses, ",")
	for i, address := range addresses {
		name := fmt.Sprint("master", i)
		c.masters[address] = c.MustStart(t, name, harness.Local, exec.Command(c.Path("bin/meros"), "master",
			"--listen", address, "--masters", all, "--work-dir", c.Path(name), "--files", c.Path("files"), "--max-missed-pings", "100"))
	}
	c.env = []string{"PATH=" + c.Path("bin") + ":/usr/bin:/bin", "HOME=" + c.Dir, "MEROS_MASTER=" + all}
	var err error
	c.client, err = client.New(client.Config{Masters: addresses, AwaitRestart: true})
	require.NoError(t, err)
	t.Cleanup(c.client.Close)

	c.configureSlave(s, all)
	c.startSlave()
	c.awaitSlave()
	c.startController(addresses)
	return c
}

func (c *cluster) configureSlave(s setUp, masters string) {
	listen := harness.Address(c.t)
	c.slaveAddress = listen
	switch {
	case s.proxied:
		c.proxy = startProxy(c.t, listen)
		c.slaveAddress = c.proxy.listener.Addr().String()
	case s.tunnelled:
		c.slaveAddress = harness.Address(c.t) // nobody listens there
	}

	require.NoError(c.t, os.Mkdir(c.Path("disk"), 0o755))
	if s.smallDisk {
		require.NoError(c.t, syscall.Mount("tmpfs", c.Path("disk"), "tmpfs", 0, "size=200m,mode=0755"))
	}
	require.NoError(c.t, harness.Install(program(c.t, s.slaveCommit), c.Path("meros")))

	port := firstPort + slaves.Add(1)%30*portsPerSlave
	c.slaveArgs = []string{"slave", "--master", masters, "--listen", listen, "--advertise", c.slaveAddress,
		"--work-dir", c.Path("disk/slave"), "--cgroup-root", c.Name, "--min-free-disk", "0", "--shared-tmp",
		"--isolation", strings.TrimSuffix("process,"+s.isolators, ","), fmt.Sprint("--tunnels=", !s.proxied),
		"--resources", fmt.Sprintf("cpus:200;mem:200000;disk:200000;ports:[%d-%d]", port, port+portsPerSlave-1)}
}

func (c *cluster) startSlave() {
	c.slave = c.MustStart(c.t, "slave", harness.Local, exec.Command(c.Path("meros"), c.slaveArgs...))
}

func (c *cluster) awaitSlave() {
	testenv.Eventually(c.t, "the slave is connected", func() bool {
		all, err := c.client.Slaves(c.t.Context())
		return err == nil && len(all) == 1 && all[0].State == "connected"
	})
}

// A taskSpec is a task for clients that need one which runs already.
type taskSpec struct {
	Script string
	Stdin  bool
}

const taskKey = "task"

func (c *cluster) startController(masters []string) {
	reconcile := func(o *controller.Object[taskSpec, struct{}], p *controller.Pass) error {
		p.Start(taskKey, "", launcher.Task{Task: offer.Task{
			Resources: resource.Must("cpus:1;mem:64"),
			Command:   &offer.Command{Shell: true, Value: o.Spec.Script},
			Streams:   &offer.Streams{Stdin: o.Spec.Stdin},
		}})
		return nil
	}
	var err error
	c.tasks, err = controller.New(controller.Kind[taskSpec, struct{}]{Name: "stream", Reconcile: reconcile}, controller.Config{})
	require.NoError(c.t, err)

	cfg := framework.Config{Name: "stream", Masters: masters, FailoverTimeout: offer.NoFailoverTimeout}
	env := service.Env{Framework: cfg, Store: store.InCluster(), Handle: func(http.Handler) {}}
	var serving sync.WaitGroup
	serving.Go(func() { _ = c.tasks.Serve(c.t.Context(), env) }) // a failure shows in the cells
	c.t.Cleanup(serving.Wait)
}

// runTask starts a task, and returns it once it runs or has ended.
func (c *cluster) runTask(ctx context.Context, name string, spec taskSpec) (task client.Task, err error) {
	err = poll.Await(ctx, func() error {
		if _, err := c.tasks.Apply(ctx, name, spec); err != nil {
			return err
		}
		all, err := c.tasks.Tasks(ctx, name)
		if err != nil || len(all) == 0 || all[0].ID == "" {
			return errors.Join(err, errors.New("the task waits"))
		}
		task, err = c.client.FindTask(ctx, "", string(all[0].ID))
		if err == nil && task.State != offer.Running && !task.State.Terminal() {
			return fmt.Errorf("the task is %s", task.State)
		}
		return err
	})
	return task, err
}

func (c *cluster) killLeader() {
	testenv.Eventually(c.t, "a leader is killed", func() bool {
		masters, _ := c.client.Masters(c.t.Context())
		for _, m := range masters {
			if m.Leader {
				c.masters[m.Address].Kill()
				return true
			}
		}
		return false
	})
}

func (c *cluster) fillDisk() {
	f, err := os.Create(c.Path("disk/filler"))
	require.NoError(c.t, err)
	defer f.Close()
	for block := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(block)
	}
	require.ErrorIs(c.t, err, syscall.ENOSPC)
}

// A proxy passes connections on. While it is cut, it accepts them and closes them.
type proxy struct {
	listener net.Listener

	mu    sync.Mutex
	isCut bool
	conns []net.Conn
}

func startProxy(t *testing.T, target string) *proxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p := &proxy{listener: listener}
	t.Cleanup(func() {
		_ = listener.Close()
		p.setCut(true)
	})
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go p.pass(conn, target)
		}
	}()
	return p
}

func (p *proxy) pass(near net.Conn, target string) {
	defer near.Close()
	far, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer far.Close()

	p.mu.Lock()
	isCut := p.isCut
	p.conns = append(p.conns, near, far)
	p.mu.Unlock()
	if isCut {
		return
	}
	go func() {
		_, _ = io.Copy(far, near)
		_ = far.Close()
	}()
	_, _ = io.Copy(near, far)
}

func (p *proxy) setCut(isCut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isCut = isCut
	for _, conn := range p.conns {
		_ = conn.Close()
	}
	p.conns = nil
}
