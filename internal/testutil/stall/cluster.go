package stall

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/meros-project/meros/internal/testutil/harness"
)

const (
	launcherName   = "jobs"
	slaveResources = "cpus:4;mem:2048;disk:1024;ports:[31000-31099]"
)

// A cluster is the nodes of one run.
type cluster struct {
	cfg   Config
	dir   string
	nodes []*node
	// reconnect undoes Config.Cut; nil while no node is cut off.
	reconnect func() error
}

func newCluster(base *harness.Cluster, cfg Config, r row) *cluster {
	c := &cluster{cfg: cfg, dir: base.Dir}
	for i, address := range cfg.Addresses[:r.nodes] {
		name := fmt.Sprint("n", i+1)
		c.nodes = append(c.nodes, &node{index: i, cfg: &c.cfg, spec: nodeSpec{Name: name, Dir: filepath.Join(c.dir, name), Address: address,
			Masters: cfg.Addresses[:r.nodes], CgroupRoot: cfg.CgroupRoot, Marathon: r.marathon}})
	}
	return c
}

// start starts the nodes that are down, and waits until all are ready.
func (c *cluster) start(ctx context.Context) error {
	for _, n := range c.nodes {
		if n.process != nil {
			continue
		}
		if err := n.start(); err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		if err := n.awaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// heal undoes every fault, and waits until all nodes are ready.
func (c *cluster) heal(ctx context.Context) error {
	if reconnect := c.reconnect; reconnect != nil {
		c.reconnect = nil
		if err := reconnect(); err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		if n.process != nil {
			_ = n.process.Signal(syscall.SIGCONT)
		}
	}
	return c.start(ctx)
}

// close ends the nodes. Those that are down are started first, because only its own slave removes
// a task's processes and cgroups.
func (c *cluster) close(ctx context.Context) error {
	errs := make([]error, len(c.nodes)+1)
	errs[len(c.nodes)] = c.heal(ctx)
	var stopping sync.WaitGroup
	for i, n := range c.nodes {
		if n.process != nil {
			stopping.Go(func() { errs[i] = n.stop(ctx, true) })
		}
	}
	stopping.Wait()
	return errors.Join(errs...)
}

func (c *cluster) cut(n *node) (err error) {
	if c.cfg.Cut == nil {
		return errors.New("these hosts cannot be cut off")
	}
	c.reconnect, err = c.cfg.Cut(n.index, (n.index+1)%Nodes, (n.index+2)%Nodes)
	return err
}

func (c *cluster) others(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(o *node) bool { return o == n })
}

// leaders says which nodes lead.
type leaders struct {
	master, launcher *node
	reign            uint64
}

func (c *cluster) leaders(ctx context.Context) (l leaders, _ error) {
	for _, n := range c.nodes {
		reign, err := ask[uint64](ctx, n, "Reign", true)
		if err != nil {
			return l, err
		}
		if reign > l.reign {
			l.master, l.reign = n, reign
		}
	}
	if l.master == nil {
		return l, errors.New("no master leads")
	}
	var listed struct {
		Frameworks []struct {
			Name      string
			Connected bool
			URL       string `json:"webui_url"`
		}
	}
	if err := l.master.get(ctx, "/frameworks", &listed); err != nil {
		return l, err
	}
	for _, f := range listed.Frameworks {
		for _, n := range c.nodes {
			if f.Name == launcherName && f.Connected && strings.Contains(f.URL, "//"+n.spec.Address+"/") {
				l.launcher = n
				return l, nil
			}
		}
	}
	return l, errors.New("no launcher leads")
}

// arrange moves the masters' leadership onto the leading launcher's node, or away from it, and
// returns the launcher's node.
func (c *cluster) arrange(ctx context.Context, together bool) (*node, error) {
	var l leaders
	err := await(ctx, "the leaders are in place", func(ctx context.Context) (err error) {
		if l, err = c.leaders(ctx); err != nil {
			return err
		}
		if (l.master == l.launcher) == together {
			return c.expectAllSlaves(ctx, l.master)
		}
		to := l.launcher
		if !together {
			to = c.others(to)[0]
		}
		_, err = ask[bool](ctx, l.master, "Transfer", to.spec.Address)
		return errors.Join(err, errors.New("the masters' leadership is moving"))
	})
	return l.launcher, err
}

// expectAllSlaves fails while a slave has not registered with the leader, and so would get no work.
func (c *cluster) expectAllSlaves(ctx context.Context, leader *node) error {
	type slave struct{ Active bool }
	var listed struct{ Slaves []slave }
	if err := leader.get(ctx, "/slaves", &listed); err != nil {
		return err
	}
	if n := len(slices.DeleteFunc(listed.Slaves, func(s slave) bool { return !s.Active })); n < len(c.nodes) {
		return fmt.Errorf("%d of %d slaves are active", n, len(c.nodes))
	}
	return nil
}
