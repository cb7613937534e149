package plainraft

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	hraft "github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

const (
	cached    = 512 // entries
	snapshots = 2
	pool      = 3
	ioTimeout = 10 * time.Second
)

// A Node is one member of a cluster. Its methods are safe for concurrent use.
type Node struct {
	raft      *hraft.Raft
	store     *raftboltdb.BoltStore
	transport *hraft.NetworkTransport
	applied   counter
}

// Start starts one node for each folder, on loopback, as one cluster. They must be stopped; after an error none is left.
func Start(dirs []string) (nodes []*Node, err error) {
	var first hraft.Configuration
	defer func() {
		if err != nil {
			err = errors.Join(err, Stop(nodes))
			nodes = nil
		}
	}()
	for i := range dirs {
		t, err := hraft.NewTCPTransport("127.0.0.1:0", nil, pool, ioTimeout, io.Discard)
		if err != nil {
			return nodes, err
		}
		nodes = append(nodes, &Node{transport: t})
		first.Servers = append(first.Servers, hraft.Server{ID: hraft.ServerID(fmt.Sprint("n-", i)), Address: t.LocalAddr()})
	}
	for i, dir := range dirs {
		if err := nodes[i].start(dir, first.Servers[i].ID, first); err != nil {
			return nodes, err
		}
	}
	return nodes, nil
}

func (n *Node) start(dir string, id hraft.ServerID, first hraft.Configuration) (err error) {
	if n.store, err = raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db")); err != nil {
		return err
	}
	logs, err := hraft.NewLogCache(cached, n.store)
	if err != nil {
		return err
	}
	snaps, err := hraft.NewFileSnapshotStore(dir, snapshots, io.Discard)
	if err != nil {
		return err
	}
	conf := hraft.DefaultConfig()
	conf.LocalID = id
	conf.Logger = hclog.NewNullLogger()
	if err := hraft.BootstrapCluster(conf, n.store, n.store, snaps, n.transport, first); err != nil {
		return err
	}
	n.raft, err = hraft.NewRaft(conf, &n.applied, logs, n.store, snaps, n.transport)
	return err
}

// Leads reports whether this node leads.
func (n *Node) Leads() bool { return n.raft.State() == hraft.Leader }

// Apply appends an entry and returns when it is committed and applied, or has failed.
func (n *Node) Apply(entry []byte) error { return n.raft.Apply(entry, 0).Error() }

// Applied is how many entries this node has applied.
func (n *Node) Applied() int64 { return n.applied.entries.Load() }

// Stop stops the nodes. It waits for disks that hang.
func Stop(nodes []*Node) error {
	var stopping []hraft.Future
	for _, n := range nodes {
		if n.raft != nil {
			stopping = append(stopping, n.raft.Shutdown())
		}
	}
	var errs []error
	for _, s := range stopping {
		errs = append(errs, s.Error())
	}
	for _, n := range nodes {
		errs = append(errs, n.transport.Close())
		n.transport.CloseStreams()
		if n.store != nil {
			errs = append(errs, n.store.Close())
		}
	}
	return errors.Join(errs...)
}

// A counter is the state machine that costs least.
type counter struct{ entries atomic.Int64 }

// Apply implements hraft.FSM.
func (c *counter) Apply(*hraft.Log) any { return c.entries.Add(1) }

// Snapshot implements hraft.FSM.
func (c *counter) Snapshot() (hraft.FSMSnapshot, error) { return snapshot(c.entries.Load()), nil }

// Restore implements hraft.FSM.
func (c *counter) Restore(r io.ReadCloser) error {
	defer r.Close()
	var n int64
	if _, err := fmt.Fscan(r, &n); err != nil {
		return err
	}
	c.entries.Store(n)
	return nil
}

type snapshot int64

// Persist implements hraft.FSMSnapshot.
func (s snapshot) Persist(sink hraft.SnapshotSink) error {
	if _, err := fmt.Fprintln(sink, int64(s)); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Release implements hraft.FSMSnapshot.
func (snapshot) Release() {}
