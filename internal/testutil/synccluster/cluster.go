// Package synccluster runs masters in a test's own process, for tests that need more control than
// package clustertest gives. A [Cluster] belongs in a bubble of testing/synctest; the rest also works in real time.
package synccluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/master"
)

// A Cluster is three masters on Raft and a network in memory. One goroutine drives it.
type Cluster struct {
	// Raft configures the masters that start next, except for Dir and Bootstrap.
	Raft raft.Config
	// NewMaster makes master i at each start. The election, addresses and network in cfg are set.
	NewMaster func(i int, cfg master.Config) (*master.Master, error)

	Peers     []election.Peer
	Dirs      [size]string
	Electors  [size]*raft.Elector
	Masters   [size]*master.Master
	Processes [size]*Process // nil for a stopped master

	t       *testing.T
	network *memtransport.Network
}

const (
	size         = 3
	pollInterval = 10 * time.Millisecond
)

// Host is the name of master i on the network.
func Host(i int) string { return fmt.Sprintf("m%d", i+1) }

// New makes a cluster of stopped masters, each with a directory from newDir. Set NewMaster before starting one.
func New(t *testing.T, network *memtransport.Network, newDir func(*testing.T) string) *Cluster {
	c := &Cluster{t: t, network: network}
	for i := range size {
		c.Peers = append(c.Peers, election.Peer{ID: fmt.Sprintf("id-%d", i+1), Address: Host(i) + ":5050"})
		c.Dirs[i] = newDir(t)
	}
	return c
}

// Start starts master i with what its directory holds.
func (c *Cluster) Start(i int) {
	log := c.Raft
	log.Dir = c.Dirs[i]
	log.Bootstrap = c.Peers
	var err error
	c.Electors[i], err = raft.New(log)
	require.NoError(c.t, err)
	address := c.Peers[i].Address
	c.Masters[i], err = c.NewMaster(i, master.Config{Election: c.Electors[i], Listen: address, Advertise: address, Network: c.network.From(Host(i))})
	require.NoError(c.t, err)
	c.Processes[i] = Start(c.t.Context(), c.Masters[i].Run)
}

// StartAll starts every master and returns their addresses.
func (c *Cluster) StartAll() (addresses []string) {
	for i, p := range c.Peers {
		addresses = append(addresses, p.Address)
		c.Start(i)
	}
	return addresses
}

// Stop stops master i, which must end without an error.
func (c *Cluster) Stop(i int) {
	p := c.Processes[i]
	c.Processes[i] = nil
	require.NoError(c.t, p.Stop(), Host(i))
}

// StopAll stops the masters that run.
func (c *Cluster) StopAll() {
	for i, p := range c.Processes {
		if p != nil {
			c.Stop(i)
		}
	}
}

// CutOff cuts the links between master i and the other masters.
func (c *Cluster) CutOff(i int) {
	for k := range size {
		if k != i {
			c.network.Cut(Host(i), Host(k))
		}
	}
}

// Leaders returns the running masters that claim to lead.
func (c *Cluster) Leaders() (leaders []int) {
	for i, m := range c.Masters {
		if c.Processes[i] == nil {
			continue
		}
		if _, leads := m.Leading(); leads {
			leaders = append(leaders, i)
		}
	}
	return leaders
}

// Leader waits for a master that leads.
func (c *Cluster) Leader() int { return c.Successor(-1) }

// Successor waits for a leader other than former.
func (c *Cluster) Successor(former int) int {
	for {
		if leaders := c.Leaders(); len(leaders) > 0 && leaders[0] != former {
			return leaders[0]
		}
		time.Sleep(pollInterval)
	}
}
