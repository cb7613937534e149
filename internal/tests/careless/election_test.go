//go:build integration

package careless

import (
	"bytes"
	"context"
	"errors"
	"math"
	"net"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/discovery"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/election/zookeeper"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer/resource"
)

var otherMaster = election.Peer{ID: "other", Address: "other:5050"}

// An elector has every optional interface, and a second member that does not exist.
type elector struct {
	election.Elector
	h        *host // for what a master calls by itself
	operator *host // for what it calls on an operator's goroutine
	terms    chan election.Term
	failing  *atomic.Bool // proposals fail
}

func newElector(h, operator *host) elector {
	return elector{election.Standalone(), h, operator, make(chan election.Term), new(atomic.Bool)}
}

func (e elector) Run(ctx context.Context, env election.Env) error {
	go func() {
		defer close(e.terms)
		for t := range e.Elector.Terms() {
			select {
			case e.terms <- term{t, e}:
			case <-ctx.Done():
			}
		}
	}()
	return e.Elector.Run(ctx, env)
}

func (e elector) Terms() <-chan election.Term {
	e.h.at("election.Elector.Terms")
	return e.terms
}

func (e elector) Leader() (election.Peer, bool) {
	e.h.at("election.Elector.Leader")
	return e.Elector.Leader()
}

func (e elector) LeaderChanged() <-chan struct{} {
	e.h.at("election.Elector.LeaderChanged")
	return e.Elector.LeaderChanged()
}

func (e elector) Members(context.Context) ([]election.Member, error) {
	return []election.Member{{Peer: otherMaster, Leader: true, Level: math.MaxUint32}}, e.h.done("election.Membership.Members")
}

func (e elector) Add(context.Context, election.Peer) error {
	return e.operator.done("election.Membership.Add")
}

func (e elector) AddNonVoter(context.Context, election.Peer) error {
	return e.operator.done("election.NonVoters.AddNonVoter")
}

func (e elector) Remove(context.Context, string) error {
	return e.operator.done("election.Membership.Remove")
}

func (e elector) Transfer(context.Context, string) error {
	return e.operator.done("election.Transferer.Transfer")
}

type term struct {
	election.Term
	e elector
}

func (t term) Reign() uint64 {
	t.e.h.at("election.Term.Reign")
	return t.Term.Reign()
}

func (t term) Done() <-chan struct{} {
	t.e.h.at("election.Term.Done")
	return t.Term.Done()
}

func (t term) Propose(entry []byte, done func(uint64, any, error)) {
	t.e.h.at("election.Term.Propose")
	if t.e.failing.Load() {
		go done(0, nil, election.ErrDeposed)
		return
	}
	t.Term.Propose(entry, done)
}

func (t term) Resign(ctx context.Context) error {
	t.e.h.at("election.Term.Resign")
	t.e.failing.Store(false)
	return t.Term.Resign(ctx)
}

// runMaster returns once the master leads, or a Run has failed.
func (h *host) runMaster(cfg master.Config) *master.Master {
	m := h.construct(master.New, cfg).(*master.Master)
	h.onReentry(func() { m.Leading() })
	h.run(m.Run)
	_ = m.AwaitLeadership(h.ctx)
	return m
}

func playElector(h *host) {
	e := newElector(h, nil)
	cfg := h.masterConfig()
	cfg.Election = e
	cfg.Network = network{h, "master"}
	m := h.runMaster(cfg)
	h.await("master.Network.Dial")

	e.failing.Store(true)
	_ = m.SetWeight(h.ctx, "a", resource.Units(2))
	h.await("election.Term.Resign")
}

type checker struct {
	provider
	h *host
}

func (c checker) Check(_ context.Context, p pool.Pool) error {
	return c.h.done("pool.Checker.Check", p)
}

func playOperator(h *host) {
	cfg := h.masterConfig()
	cfg.Election = newElector(nil, h)
	cfg.Providers = map[string]pool.Provider{"cloud": checker{h: h}}
	m := h.runMaster(cfg)
	h.aside(
		func() { assert.NoError(h, m.AddNonVoter(h.ctx, otherMaster)) },
		func() { assert.NoError(h, m.AddMember(h.ctx, otherMaster)) },
		func() { assert.NoError(h, m.Transfer(h.ctx, otherMaster.ID)) },
		func() { assert.NoError(h, m.RemoveMember(h.ctx, otherMaster.ID)) },
		func() { assert.NoError(h, m.SetPool(h.ctx, newPool())) },
	)
	h.call(m.Members)
}

func playRaft(h *host) {
	self := election.Peer{ID: "self", Address: masterAddress}
	e := h.call(raft.New, raft.Config{Dir: h.TempDir(), Bootstrap: []election.Peer{self}}).(*raft.Elector)
	cfg := h.masterConfig()
	cfg.Election, cfg.Advertise = e, masterAddress
	h.runMaster(cfg)
	h.call(e.Replace, self, masters())
	h.call(e.Members)
	h.call(e.Problems)
}

func playGossip(h *host) {
	key := func() []byte { return bytes.Repeat([]byte("k"), 32) }
	g := h.call(discovery.New, discovery.Config{Name: "a", Bind: "127.0.0.1:0", Key: key(), Tags: map[string]string{"a": "b"}}).(*discovery.Gossip)
	h.run(g.Run)
	h.until("the member itself", func() bool { return len(g.Members()) > 0 })

	w := g.Watch()
	defer w.Close()
	h.call(w.Next)
	h.call(g.SetKeys, [][]byte{key()})
	h.call(g.UpdateTags, map[string]string{"a": "c"})
	h.call(w.Next)
	h.call(g.Members)
}

// A starter runs a node that follows a detector.
type starter func(*host, election.Detector)

func startSlave(h *host, d election.Detector) {
	cfg := h.slaveConfig()
	cfg.Detector = d
	h.runSlave(cfg)
}

func startFramework(h *host, d election.Detector) {
	h.runFramework(func(c *framework.Config) { c.Detector = d })
}

type hearsay struct{ detector }

func (d hearsay) Masters() []string {
	d.h.at("election.Hearsay.Masters")
	return masters()
}

func playHearsay(start starter) func(*host) {
	return func(h *host) {
		h.startMaster()
		start(h, hearsay{detector{h}})
		h.pass(5 * time.Second)
	}
}

// A successorDetector is careless only while a node watches for the next leader, on other goroutines.
type successorDetector struct{ h *host }

func (d successorDetector) Detect(ctx context.Context, previous election.Peer) (election.Peer, error) {
	if previous.Address != "" {
		d.h.at("election.Detector.Detect")
	}
	return detector{}.Detect(ctx, previous)
}

func playDetector(start starter) func(*host) {
	return func(h *host) {
		h.startMaster()
		start(h, successorDetector{h})
		h.pass(5 * time.Second)
	}
}

// ensemble is never dialed: the host's dialer fails.
const ensemble = "zk://127.0.0.1:1/careless"

var errDown = errors.New("the server is down")

// awaitDial is for stories in real time, which ZooKeeper's client needs: it waits while it holds a mutex.
func (h *host) awaitDial(callback string) {
	h.await(callback)
	if h.fault == exits {
		<-h.ctx.Done()
	}
}

func playZooKeeperDetector(h *host) {
	d, err := zookeeper.NewDetector(zookeeper.DetectorConfig{Address: ensemble, Dial: func(context.Context, string) (net.Conn, error) {
		h.at("zookeeper.DetectorConfig.Dial")
		return nil, errDown
	}})
	require.NoError(h, err)
	h.Cleanup(func() { assert.NoError(h, d.Close()) })
	startFramework(h, d)
	h.awaitDial("zookeeper.DetectorConfig.Dial")
}

func playZooKeeperElector(h *host) {
	e, err := zookeeper.New(zookeeper.Config{Address: ensemble, Cluster: "meros", Dial: func(context.Context, string) (net.Conn, error) {
		h.at("zookeeper.Config.Dial")
		return nil, errDown
	}})
	require.NoError(h, err)

	cfg := h.masterConfig()
	cfg.Election, cfg.Advertise = e, masterAddress
	h.run(h.call(master.New, cfg).(*master.Master).Run)
	h.awaitDial("zookeeper.Config.Dial")
}
