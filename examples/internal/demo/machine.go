package demo

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// A Machine is a node with a slave. Its tasks are plain processes.
type Machine struct {
	ID offer.SlaveID

	cfg  meros.Config
	node *meros.Node
	stop func() error
	pids sync.Map // of its running tasks, by container
}

// AddMachine starts a machine with the attribute rack and one port, and waits until it has joined.
func (c *Cluster[S, T]) AddMachine(ctx context.Context, rack string) error {
	var port int
	err := Retry(ctx, func() error {
		port = 12000 + 100*len(c.Machines) + rand.IntN(100) // below those of outgoing connections
		ln, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return err
		}
		return ln.Close()
	})
	if err != nil {
		return err
	}
	name := fmt.Sprint("machine", len(c.Machines)+1)
	m := &Machine{cfg: meros.Config{NoMaster: true, Masters: []string{c.Node.Addr()}, Dir: filepath.Join(c.dir, name),
		Slave: slave.Config{
			Hostname:   name,
			Isolators:  []string{"process"},
			Attributes: []offer.Attribute{{Name: "rack", Text: rack}},
			Resources:  resource.Must(fmt.Sprintf("cpus:2;mem:1024;disk:1024;ports:[%d-%d]", port, port)),
		}}}
	m.cfg.Slave.Observer.Started = func(container string, pid int) { m.pids.Store(container, pid) }
	m.cfg.Slave.Observer.Ended = func(ev isolation.Event) { m.pids.Delete(ev.Container) }
	if err := m.Boot(ctx); err != nil {
		return err
	}
	c.Machines = append(c.Machines, m)
	c.Say("%s has joined in rack %s as %s", name, rack, m.ID)
	return nil
}

// Boot starts a machine that is off.
func (m *Machine) Boot(ctx context.Context) error {
	node, err := meros.New(m.cfg)
	if err != nil {
		return err
	}
	m.node = node
	if m.stop, err = start(ctx, node); err == nil {
		m.ID = node.Slave().ID()
	}
	return err
}

// Kill stops the slave and then kills its tasks, so that nobody reports their end.
func (m *Machine) Kill() error {
	err := m.stop()
	for _, pid := range m.pids.Range {
		if p, err := os.FindProcess(pid.(int)); err == nil {
			_ = p.Kill() // it may have ended
		}
	}
	m.pids.Clear()
	return err
}

// Tasks returns how many tasks run on the machine.
func (m *Machine) Tasks() (n int) {
	for range m.pids.Range {
		n++
	}
	return n
}
