// Package memcluster runs embedded nodes in memory cgroups, and gives them work of many shapes. Each
// node is the calling program again, which must register Funcs and call Child.
package memcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/proc"
)

const pollEvery = 50 * time.Millisecond

// Config describes a Cluster.
type Config struct {
	Dir   string
	Nodes int
	// MiB is the limit of each node's cgroup, which needs root. Zero means none.
	MiB int
	// KeepAtLeast is that of the launcher.
	KeepAtLeast time.Duration
	Verbose     bool
}

// A Cluster is embedded nodes, each in a process of its own. It takes one order at a time.
type Cluster struct {
	ctx   context.Context
	specs []nodeSpec

	mu        sync.Mutex
	nodes     []*process
	peak      int64            // the most anonymous memory of any node
	snapshots map[string]int64 // the sizes of the first node's, by path
}

type process struct {
	*harness.Piped
	replies *json.Decoder
}

// With calls f with a cluster. It fails if the kernel has killed a process there for lack of memory.
func With(ctx context.Context, cfg Config, f func(*Cluster) error) error {
	c := &Cluster{ctx: ctx, nodes: make([]*process, cfg.Nodes), snapshots: map[string]int64{}}
	masters, err := harness.Addresses(cfg.Nodes)
	if err != nil {
		return err
	}
	for i, address := range masters {
		spec := nodeSpec{Config: cfg, Listen: address, Masters: masters}
		spec.Dir = filepath.Join(cfg.Dir, strconv.Itoa(i))
		if spec.Cgroup, err = makeCgroup(cfg.MiB); err != nil {
			return err
		}
		defer removeCgroup(spec.Cgroup)
		c.specs = append(c.specs, spec)
		if err := c.Start(i); err != nil {
			return err
		}
		defer c.Stop(i)
	}
	watching, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer stop()
	watcher.Go(func() {
		for ; watching.Err() == nil; time.Sleep(pollEvery) {
			c.Memory()
		}
	})
	err = f(c)
	for i, spec := range c.specs {
		if n := oomKills(spec.Cgroup); n > 0 {
			err = errors.Join(fmt.Errorf("node %d: %d processes were killed for lack of memory", i, n), err)
		}
	}
	return err
}

// Start starts a node that does not run.
func (c *Cluster) Start(i int) error {
	cmd := proc.Self(nodeVariable, c.specs[i])
	cmd.Stderr = os.Stderr
	p, err := harness.StartPiped(harness.Local, cmd, "")
	if err != nil {
		return err
	}
	context.AfterFunc(c.ctx, p.Kill)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[i] = &process{p, json.NewDecoder(p)}
	return nil
}

// Stop stops a node cleanly.
func (c *Cluster) Stop(i int) {
	p := c.nodes[i]
	_ = p.Close() // the node ends with its input
	p.Wait()      // one that has failed has not answered
	emptyCgroup(c.specs[i].Cgroup)
}

// Kill ends a node at once.
func (c *Cluster) Kill(i int) {
	c.nodes[i].Kill()
	c.Stop(i)
}

// Ask gives an order to a node.
func (c *Cluster) Ask(i int, o Order) (reply Reply, err error) {
	p := c.nodes[i]
	if err = json.NewEncoder(p).Encode(o); err == nil {
		err = p.replies.Decode(&reply)
	}
	if err != nil {
		return reply, fmt.Errorf("%s: node %d has ended: %w", o.Do, i, errors.Join(err, context.Cause(c.ctx)))
	}
	if reply.Error != "" {
		return reply, fmt.Errorf("%s on node %d: %s", o.Do, i, reply.Error)
	}
	return reply, nil
}

// Do gives orders to one node, until one fails or is refused.
func (c *Cluster) Do(i int, orders ...Order) error {
	for _, o := range orders {
		reply, err := c.Ask(i, o)
		if err != nil {
			return err
		}
		if reply.Refusal != "" {
			return fmt.Errorf("refused after %d jobs: %s", reply.Accepted, reply.Refusal)
		}
	}
	return nil
}

// Leader returns the node whose launcher leads.
func (c *Cluster) Leader() (int, error) {
	for i := 0; ; i = (i + 1) % len(c.nodes) {
		if reply, err := c.Ask(i, Order{Do: Leads}); err != nil || reply.Leads {
			return i, err
		}
		time.Sleep(pollEvery)
	}
}

// Await counts the jobs until a condition holds, and returns the last counts.
func (c *Cluster) Await(i int, holds func(Reply) bool) (last Reply, _ error) {
	for ; ; time.Sleep(pollEvery) {
		reply, err := c.Ask(i, Order{Do: Count})
		if err != nil {
			return last, fmt.Errorf("%w; the jobs were %v", err, last.States)
		}
		if holds(reply) {
			return reply, nil
		}
		last = reply
	}
}

// AwaitIdle waits until no job is ready or runs, and fails if one has failed.
func (c *Cluster) AwaitIdle(i int) error {
	last, err := c.Await(i, func(r Reply) bool {
		return r.States[job.Failed] > 0 || r.States[job.Waiting]+r.States[job.Running]+r.States[job.BackingOff] == 0
	})
	if n := last.States[job.Failed]; n > 0 {
		return fmt.Errorf("%d jobs have failed", n)
	}
	return err
}

// Memory returns the most anonymous memory that a node has now, and updates the Totals.
func (c *Cluster) Memory() (most int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.nodes {
		most = max(most, readField(fmt.Sprintf("/proc/%d/status", p.Pid()), "RssAnon:")<<10)
	}
	c.peak = max(c.peak, most)
	paths, _ := filepath.Glob(filepath.Join(c.specs[0].Dir, "master", "snapshots", "*[0-9]", "state.bin"))
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			c.snapshots[path] = info.Size()
		}
	}
	return most
}

// readField returns the number after a name in a file of the kernel, or zero.
func readField(path, name string) (n int64) {
	text, _ := os.ReadFile(path)
	_, rest, _ := strings.Cut(string(text), name)
	_, _ = fmt.Sscan(rest, &n)
	return n
}

// ResetPeak begins a new measurement.
func (c *Cluster) ResetPeak() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peak = 0
}

// Totals returns the peak of Memory, and the bytes of all snapshots that the first node has written.
func (c *Cluster) Totals() (peak, snapshots int64) {
	c.Memory()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, size := range c.snapshots {
		snapshots += size
	}
	return c.peak, snapshots
}
