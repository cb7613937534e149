package master

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/internal/auth/callerslots"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// slaveTunnels connects clients to slaves that they cannot dial; see internal/api/tunnel.
type slaveTunnels struct {
	m      *Master
	broker tunnel.Broker
	slots  callerslots.Counter
}

// newSlaveTunnels counts tunnels as requests, because the slave applies a caller's own caps.
func newSlaveTunnels(m *Master) *slaveTunnels {
	return &slaveTunnels{m: m, slots: callerslots.Counter{Requests: true, PerTenant: true}}
}

// connTunnels is the part of a slave's connection that concerns tunnels.
type connTunnels struct {
	offered atomic.Bool
	slots   callerslots.Counter // ready once offered is set
}

// observe records whether a registering slave offers tunnels. Only the reader goroutine calls it.
func (t *connTunnels) observe(msg message.Message) {
	var program *message.Program
	switch m := msg.(type) {
	case *message.SlaveRegister:
		program = m.Program
	case *message.SlaveReregister:
		program = m.Program
	}
	offers := program != nil && program.Features&message.FeatureTunnel != 0
	if offers && !t.offered.Load() {
		t.slots.Requests = true
		t.slots.PerTenant = true
		t.offered.Store(true)
	}
}

func (t *slaveTunnels) relay(w http.ResponseWriter, r *http.Request) error {
	id := offer.SlaveID(r.PathValue("id"))
	if err := offer.ValidateID("slave", string(id)); err != nil {
		return err
	}
	if err := t.checkCaller(r, id); err != nil {
		return err
	}
	slave, err := t.dial(r.Context(), id, r.RemoteAddr)
	if err != nil {
		return err
	}
	return t.broker.Relay(w, r, slave)
}

// checkCaller refuses the callers whom a slave would refuse, or could not recognize in a tunnel.
func (t *slaveTunnels) checkCaller(r *http.Request, id offer.SlaveID) error {
	ctx := r.Context()
	object := access.Object{Slave: id}
	p, _ := access.PrincipalFrom(ctx)
	onlySlave := len(p.Groups) == 1 && p.In(access.GroupSlave)
	isTask := p.In(access.GroupTask) || !t.m.verifiesClients() && t.m.access.callers.Of(r).Task
	if p.Anonymous() || onlySlave || isTask {
		access.Log(ctx, access.ViewCluster, object, access.Denied)
		return &access.Denial{Principal: p, Action: access.ViewCluster, Object: object, Why: "tunnels are not for anonymous callers, slaves or tasks"}
	}
	if !t.m.verifiesClients() { // then a slave trusts every caller that reaches it
		return access.Check(ctx, access.ExecTask, object)
	}
	return nil
}

// dialForConsole opens a tunnel for the master itself, which names the reader in each request.
func (t *slaveTunnels) dialForConsole(ctx context.Context, id offer.SlaveID) (net.Conn, error) {
	return t.dial(ctx, id, t.m.advertise)
}

// dial has a slave open a connection, which counts against the share of the caller of ctx.
func (t *slaveTunnels) dial(ctx context.Context, id offer.SlaveID, from string) (net.Conn, error) {
	ep := t.m.current.Load()
	if ep == nil {
		return nil, t.m.notLeading()
	}
	c := ep.slaveConn(id)
	if c == nil {
		return nil, ep.slaveAbsent(ctx, id)
	}
	if !c.tunnels.offered.Load() {
		return nil, fmt.Errorf("slave %s opens no tunnels: it has them turned off, or has TLS without client certificates", id)
	}
	releaseMaster, err := t.slots.Take(ctx, "tunnels", tunnel.MaxPerMaster)
	if err != nil {
		return nil, err
	}
	releaseSlave, err := c.tunnels.slots.Take(ctx, "tunnels to slave "+string(id), tunnel.MaxPerSlave)
	if err != nil {
		releaseMaster()
		return nil, err
	}
	ask := func(ticket string) { c.sendNow(ep.envelope(&message.DialBack{Ticket: ticket, From: from})) }
	return t.broker.Dial(ctx, ask, func() {
		releaseSlave()
		releaseMaster()
	})
}

// slaveConn returns the newest connection of a slave, or nil.
func (ep *epoch) slaveConn(id offer.SlaveID) (newest *conn) {
	ep.mu.Lock()
	defer ep.mu.Unlock()
	for _, c := range ep.conns {
		if of := c.slave.Load(); of == nil || *of != id {
			continue
		}
		if newest == nil || newest.id < c.id {
			newest = c
		}
	}
	return newest
}

// slaveAbsent returns the error for a slave without a connection. After an election it makes clients
// try again, as they do while there is no leader.
func (ep *epoch) slaveAbsent(ctx context.Context, id offer.SlaveID) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if s, ok := ep.readView(ctx).Slave(id); ok && s.State == mastercore.SlaveRecovering {
		return offer.Refuse(offer.ReasonNotLeader, fmt.Sprintf("slave %s has not reached the new leader yet", id))
	}
	return fmt.Errorf("slave %s is not connected to the leader", id)
}
