package master

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/streak"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	// refusalMemory is how long a refused node stays listed after its last attempt. It is longer than
	// the pause between two attempts.
	refusalMemory = 3 * time.Minute
	// refusalGrace is how long a refusal that often ends by itself must last to be listed.
	refusalGrace = 10 * time.Second
	// Any tenant can make up frameworks, so they are listed only while half of the list is free for slaves.
	maxRefusals          = 1000
	maxFrameworkRefusals = maxRefusals / 2
)

// A nodeClaim is who a peer has said that it is, when it registered or subscribed.
type nodeClaim struct {
	kind string // "slave" or "framework"
	id   string // empty for a new one
	name string // a slave's host name, or a framework's name
}

// A nodeRefusal is a series of refusals of one node, for one reason.
type nodeRefusal struct {
	reason      offer.Reason
	text        string
	final       bool // the node does not try again
	first, last time.Time
}

// A refusalWatch remembers the nodes that this leader turns away. Some are in no other list, and the
// others would seem to be cut off by the network.
type refusalWatch struct {
	mu    sync.Mutex
	nodes map[nodeClaim]nodeRefusal

	broken streak.Set // by nodeClaim: registrations that ended without an answer
}

// observeClaim notes who the peer says that it is. Every tenant sees the problems of slaves, so a peer
// that may not be a slave is named by its principal.
func (m *Master) observeClaim(ctx context.Context, c *conn, msg message.Message) {
	var slave *offer.Slave
	switch msg := msg.(type) {
	case *message.SlaveRegister:
		slave = &msg.Slave
	case *message.SlaveReregister:
		if msg.Part == 0 {
			slave = &msg.Slave
		}
	case *message.Subscribe:
		c.claim.Store(&nodeClaim{"framework", clipName(string(msg.Framework.ID)), clipName(msg.Framework.Name)})
	}
	if slave == nil {
		return
	}
	if access.Can(m.accessContext(ctx, c.peer, "register"), access.RegisterSlave, access.Object{Name: slave.Hostname, Slave: slave.ID}) {
		c.claim.Store(&nodeClaim{"slave", clipName(string(slave.ID)), clipName(slave.Hostname)})
		return
	}
	c.claim.Store(nil) // the cluster and the epoch that it names must not reach the list either
	c.epoch.refusals.add(time.Now(), nodeClaim{kind: "slave", name: c.peer.principal.Name},
		nodeRefusal{reason: offer.ReasonForbidden, text: "the access policy does not let this principal register it"})
}

func clipName(s string) string {
	return strings.Clone(strings.ToValidUTF8(s[:min(len(s), offer.MaxID)], ""))
}

// observe follows what a peer is sent in answer to its registration.
func (w *refusalWatch) observe(c *conn, msg message.Message) {
	switch msg := msg.(type) {
	case *message.SlaveRefused:
		if c.slave.Load() == nil { // else an operator has just removed it
			w.record(c, nodeRefusal{reason: msg.Reason, text: msg.Message, final: msg.Shutdown})
		}
	case *message.SlaveRegistered, *message.Subscribed:
		w.forget(c)
	}
}

func (w *refusalWatch) record(c *conn, r nodeRefusal) {
	if claim := c.claim.Load(); claim != nil {
		w.add(time.Now(), *claim, r)
	}
}

func (w *refusalWatch) add(now time.Time, node nodeClaim, r nodeRefusal) {
	w.mu.Lock()
	defer w.mu.Unlock()
	old, known := w.nodes[node]
	limit := maxRefusals
	if node.kind == "framework" {
		limit = maxFrameworkRefusals
	}
	if !known && len(w.nodes) >= limit {
		maps.DeleteFunc(w.nodes, func(_ nodeClaim, r nodeRefusal) bool { return r.over(now) })
	}
	if !known && len(w.nodes) >= limit {
		return
	}
	r.first, r.last = now, now
	if known && old.reason == r.reason && !old.over(now) {
		r.first = old.first
	}
	if w.nodes == nil {
		w.nodes = map[nodeClaim]nodeRefusal{}
	}
	w.nodes[node] = r
}

// forget follows an admission. A new slave of the same host name has taken the refused one's place, as
// after its directory was emptied; if not, the refused one is listed again at its next attempt.
func (w *refusalWatch) forget(c *conn) {
	claim := c.claim.Load()
	if claim == nil {
		return
	}
	w.broken.Record(*claim, nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.nodes, *claim)
	delete(w.nodes, nodeClaim{kind: claim.kind, name: c.peer.principal.Name})
	if claim.id == "" {
		maps.DeleteFunc(w.nodes, func(node nodeClaim, _ nodeRefusal) bool { return node.kind == claim.kind && node.name == claim.name })
	}
}

func (r nodeRefusal) over(now time.Time) bool { return now.Sub(r.last) >= refusalMemory }

// listed leaves out what a failover, a new address or a burst of writes explains.
func (r nodeRefusal) listed(now time.Time) bool {
	mayPass := r.reason == offer.ReasonOldReign || r.reason == offer.ReasonSlaveConflict || r.reason == offer.ReasonLimitReached
	return !r.over(now) && (!mayPass || r.final || r.last.Sub(r.first) >= refusalGrace)
}

// withRefused adds the refused nodes to a leader's list, and removes what blames the network for them.
func (w *refusalWatch) withRefused(list []mastercore.Problem, now time.Time, view *registry.View) []mastercore.Problem {
	w.mu.Lock()
	nodes := maps.Clone(w.nodes)
	w.mu.Unlock()
	var refused []mastercore.Problem
	explained := map[string]bool{} // the IDs of this cluster's slaves that are refused
	anySlave := false
	for node, r := range nodes {
		if !r.listed(now) {
			continue
		}
		holder, _ := view.Slave(offer.SlaveID(node.id))
		p := mastercore.Problem{Problem: r.problem(node, holder)}
		if node.kind == "framework" { // its ID may be that of another cluster's, so only those who see all frameworks see it
			p.Kind, p.Framework = "scheduler", &offer.Framework{}
		} else {
			anySlave = true
			isHolder := holder != nil && holder.Slave.Hostname == node.name
			explained[node.id] = explained[node.id] || isHolder
		}
		refused = append(refused, p)
	}
	slices.SortFunc(refused, func(a, b mastercore.Problem) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Message, b.Message))
	})
	for i := range list {
		p := &list[i]
		absent := p.Code == "slave-silent" || p.Code == "slave-unreachable"
		if absent && explained[p.Subject] {
			p.Advice = "The leader refuses it. The problem under its host name says why."
		}
		if anySlave && (p.Code == "no-slaves" || p.Code == "unreachable-held") {
			p.Advice = "The leader refuses slaves. Their problems say why."
		}
	}
	return append(list, refused...)
}

const newSlaveAdvice = "stop it, remove the directory meta from its work directory, and start it again. " +
	"That kills its tasks, and leaves the data of its volumes in volumes/roles."

// problem describes the refusal. Holder is the registry's slave of the claimed ID, or nil.
func (r nodeRefusal) problem(node nodeClaim, holder *registry.SlaveRecord) offer.Problem {
	p := offer.Problem{Code: "node-refused", Severity: offer.SeverityWarning, Kind: node.kind, Subject: cmp.Or(node.name, node.id, "unnamed"),
		Since: r.first, Message: fmt.Sprintf("is refused by the leader: %.500s", r.text),
		Advice: "Correct what the message names. Its own log has the same error."}
	idTaken := node.id != "" && holder != nil && r.reason == offer.ReasonPrincipalChanged
	switch {
	case r.reason == offer.ReasonWrongCluster:
		p.Code = "node-of-other-cluster"
		p.Advice = "If these masters have replaced lost ones, restore a backup. Otherwise give it the addresses of its own masters."
		if node.kind == "slave" {
			p.Advice += " To make it a slave of this cluster, " + newSlaveAdvice
		}
	case r.reason == offer.ReasonOldReign:
		p.Code = "node-of-later-restore"
		p.Advice = "If the masters of that restore still run and have the work that you need, stop these. " +
			"To keep the work of these masters, stop the others and run: meros backup create. Without a place for backups, save a snapshot. " +
			"Then stop these masters too, and restore again from exactly that backup, by its ID, on a host whose clock is right; see docs/backups.md."
	case r.reason == offer.ReasonUnsupported:
		p.Advice = "Upgrade it; see docs/upgrading.md."
	case r.reason == offer.ReasonSlaveGone:
		p.Severity, p.Advice = offer.SeverityInfo, "To use its host again, "+newSlaveAdvice
	case r.reason == offer.ReasonUnknownID:
		p.Advice = "If it joined after the restored backup was taken, restore a newer one. To admit it as a new slave, " + newSlaveAdvice
	case idTaken:
		p.Code = "slave-id-collision"
		p.Message = fmt.Sprintf("is refused by the leader, because its ID was also given to a slave on %s", holder.Slave.Hostname)
		p.Advice = "Keep the slave whose volumes you need. To free the ID, start the other slave with --leave and stop it. " +
			"To give this one a new ID instead, " + newSlaveAdvice
	}
	if node.id != "" {
		p.Message = "(" + node.id + ") " + p.Message
	}
	return p
}
