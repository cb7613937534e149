//go:build integration

package churn

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

const (
	slaveConn  = 1
	runsPerDay = 8
	year       = 365 * 24 * time.Hour
)

// A cluster connects the cores of a master and of one slave, and plays all else around them.
type cluster struct {
	t        *testing.T
	now      time.Time
	registry *registry.State
	master   *mastercore.Core
	slave    *slavecore.Core
	todo     []func()

	lastConn  mastercore.ConnID
	lastSlave offer.SlaveID
	container string // that runs
	launched  mastercore.ConnID
	finished  int
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), registry: registry.New(), lastConn: slaveConn}
	c.registry.Apply(registry.Entry{Commands: []registry.Command{{Key: registry.Key{1}, Op: &registry.Open{Cluster: "c", Master: "m", Level: registry.NewestLevel}}}})
	c.master = mastercore.New(c.now, mastercore.Config{Allocator: allocator.New(allocator.Config{}), Registry: c.registry.View(),
		PingInterval: time.Hour, PruneInterval: 24 * time.Hour})
	var err error
	c.slave, err = slavecore.New(c.now, slavecore.Config{Slave: offer.Slave{Hostname: "h", Resources: resource.Must("cpus:4;mem:4096")},
		BootID: "b", Nonce: offer.UUID{1}}, nil)
	require.NoError(t, err)
	c.toSlave(slavecore.Connected{Conn: 1})
	c.pass(time.Minute)
	c.pass(time.Second)
	return c
}

func (c *cluster) pass(d time.Duration) {
	for _, step := range []time.Duration{0, d} {
		c.now = c.now.Add(step)
		c.toMaster(mastercore.Tick{})
		c.toSlave(slavecore.Tick{})
		for i := 0; i < len(c.todo); i++ {
			c.todo[i]()
		}
		c.todo = nil
	}
}

func (c *cluster) send(from mastercore.ConnID, m message.Message) {
	c.toMaster(mastercore.Received{Conn: from, Message: m})
}

func (c *cluster) toMaster(ev mastercore.Event) {
	c.todo = append(c.todo, func() {
		for _, e := range c.master.Step(c.now, ev, nil) {
			switch e := e.(type) {
			case mastercore.Propose:
				c.toMaster(mastercore.Committed{Token: e.Token, Results: c.registry.Apply(registry.Entry{Reign: 1, Commands: e.Commands})})
			case mastercore.Close:
				c.toMaster(mastercore.Disconnected{Conn: e.Conn})
			case mastercore.Answer:
				require.Nil(c.t, e.Refusal)
			case mastercore.Send:
				c.deliver(e.Conn, e.Message)
			}
		}
	})
}

func (c *cluster) toSlave(ev slavecore.Event) {
	c.todo = append(c.todo, func() {
		for _, e := range c.slave.Step(c.now, ev, nil) {
			switch e := e.(type) {
			case slavecore.Checkpoint:
				c.toSlave(slavecore.Checkpointed{Token: e.Token})
			case slavecore.Send:
				c.send(slaveConn, e.Message)
			case slavecore.Start:
				c.container = e.Container
				c.toSlave(slavecore.Started{Container: e.Container})
			}
		}
	})
}

func (c *cluster) deliver(to mastercore.ConnID, m message.Message) {
	if to == slaveConn {
		c.toSlave(slavecore.FromMaster{Conn: 1, Envelope: message.Envelope{Cluster: "c", Reign: 1, Message: m}})
		return
	}
	switch m := m.(type) {
	case *message.SlaveRegistered:
		c.lastSlave = m.ID
	case *message.Offers:
		if c.launched == to {
			return
		}
		c.launched = to
		name := fmt.Sprintf("task-%05d", to)
		task := offer.Task{ID: offer.TaskID(name), Command: &offer.Command{Value: name}, MaxCompletion: year,
			Resources: resource.Must(fmt.Sprintf("cpus:1;mem:%d", 32+to%64)), Labels: []resource.Label{{Key: name, Value: name}}}
		c.send(to, &message.Accept{Last: true, Offers: []offer.OfferID{m.Offers[0].ID}, Operations: []offer.Operation{offer.Launch(task)}})
	case *message.Update:
		c.send(to, &message.Acknowledge{Slave: m.Status.SlaveID, Task: m.Status.TaskID, UUID: m.Status.UUID})
		if m.Status.State == offer.Finished {
			c.finished++
		}
	}
}

// runFramework runs one task in a framework of its own. Every other one is torn down while it is away.
func (c *cluster) runFramework(n int) {
	c.lastConn++
	name := fmt.Sprintf("run-%05d", n)
	c.send(c.lastConn, &message.Subscribe{Framework: offer.Framework{Name: name, Roles: []string{name}, FailoverTimeout: 10 * year}})
	c.pass(time.Second)
	// The planner has tables only once it has seen a demand. This one fits no slave.
	c.send(c.lastConn, &message.Demands{Declare: []offer.Demand{{ID: "large", Units: []offer.Unit{{Resources: resource.Must("cpus:64"), Count: 1}}}}})
	c.toSlave(slavecore.Exited{Container: c.container, Known: true})
	c.pass(time.Second)
	require.Equal(c.t, n, c.finished)
	if n%2 == 0 {
		c.send(c.lastConn, &message.Teardown{})
		return
	}
	c.toMaster(mastercore.Disconnected{Conn: c.lastConn})
	c.toMaster(mastercore.Called{Token: 1, Call: message.Operate{Verb: message.VerbTeardown, Framework: offer.FrameworkID(fmt.Sprint("f-", n))}})
}

// visitSlave has a slave register, and marks it gone.
func (c *cluster) visitSlave(n int) {
	c.lastConn++
	c.send(c.lastConn, &message.SlaveRegister{Nonce: offer.UUID{2, byte(n), byte(n >> 8)},
		Slave: offer.Slave{Hostname: fmt.Sprintf("host-%05d", n), Resources: resource.Must("cpus:1;mem:64")}})
	c.pass(time.Second)
	c.toMaster(mastercore.Called{Token: 1, Call: message.Operate{Verb: message.VerbMarkGone, Slave: c.lastSlave}})
	c.toMaster(mastercore.Disconnected{Conn: c.lastConn})
}

// One leader and one slave see nearly 3,000 frameworks, roles, tasks and other slaves come and go. In the second
// half of the year no table may grow by a byte for each of them.
func TestChurn_TablesLevelOff(t *testing.T) {
	const half = 184 * runsPerDay // whole pages of the master's tables
	c := newCluster(t)
	var sizes []map[string]int
	for n := 1; n <= 2*half; n++ {
		c.runFramework(n)
		c.pass(time.Second)
		c.visitSlave(n)
		c.pass(24 * time.Hour / runsPerDay)
		if n%half == 0 {
			for range 24 { // until the next pruning
				c.pass(time.Hour)
			}
			require.NoError(t, c.master.Check())
			sizes = append(sizes, measure(map[string]any{"master": c.master, "slave": c.slave, "registry": c.registry}))
		}
	}
	// These take more than this year to reach registry.MaxKeys and registry.MaxGone.
	capped := regexp.MustCompile(`^(registry\.(keys|history|gone)|master\.allSlaves\.prunedGone)\b`)
	for table, size := range sizes[1] {
		if capped.MatchString(table) {
			continue
		}
		assert.Less(t, size-sizes[0][table], half, "%s has grown from %d to %d bytes", table, sizes[0][table], size)
	}
}
