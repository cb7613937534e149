package mastercore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/internal/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

type frameworkState uint8

const (
	frameworkAbsent    frameworkState = iota // never admitted, or retired and no longer shown
	frameworkLive                            // admitted
	frameworkCompleted                       // retired and still shown
)

// framework is one framework, at the index of the number in its id.
type framework struct {
	info       offer.Framework
	state      frameworkState
	busy       bool   // a proposal about it is under way
	jobs       int8   // long answers under way
	open       int    // questions that wait for a commit
	away       int    // questions that wait for a slave
	recorded   bool   // the registry has it as connected
	conn       ConnID // zero when it is not connected
	lastSent   moment
	deadline   moment // when it is retired, while it is not connected
	due        moment // of its next heartbeat, or deadline
	tasks      list
	ended      list
	offers     []uint64 // outstanding, ascending; not read by views
	silent     moment   // when it was made the first offer since it has last answered any; zero if there was none
	suppressed []string // roles, sorted; replaced as a whole
	held       []string // roles with a quota that wait for the slaves to come back, sorted
	waiting    *subscription
	update     uint64     // token of the proposal that changes its description, while that is under way
	later      *described // the newest that it has said on its connection while it was busy, to be proposed next
	removal    *answerTo  // was asked for while it was busy, by itself or by an operator

	registered registrations
	removed    moment // when it was retired

	problems []offer.Problem // as its present connection has reported; replaced as a whole
	budgets  []*taskSet      // that it has declared; not read by views

	store      *storing        // nil if it has stored nothing in this reign
	instance   offer.UUID      // that leads, as the registry has it: see registry.FrameworkRecord
	standbys   []*subscription // instances that wait, in order
	kept       moment          // until when the place of the one on record is kept
	stood      moment          // when those who wait are looked at next; zero: no timer is set
	told       moment          // when they hear a heartbeat next
	unanswered int             // heartbeats since the one that leads was last heard of, while others wait
	extended   bool            // kept was moved, because this master was stalled
}

// loadFramework takes a framework over from the registry. Its time to come back starts again from what was recorded, so that no clock of
// another machine matters (F2).
func (c *Core) loadFramework(r *registry.FrameworkRecord) {
	num, _ := registry.FrameworkNumber(r.Framework.ID)
	n := uint32(num)
	f := c.frameworks.mut(n)
	*f = framework{info: r.Framework, state: frameworkLive, recorded: r.Connected, instance: r.Instance, kept: c.in(c.cfg.ReturnGrace)}
	if f.instance == noInstance() {
		f.kept = 0
	}
	c.knowName(n, f)
	left := r.Remaining
	if r.Connected {
		left = max(r.Framework.FailoverTimeout, c.cfg.ResubscribeTimeout)
	}
	c.counts.away++
	c.apply(allocator.FrameworkAdded{Framework: f.info, Inactive: true})
	c.holdQuotaRoles(f)
	c.awaitFramework(n, f, left)
}

func (c *Core) awaitFramework(n uint32, f *framework, left time.Duration) {
	f.deadline = c.in(max(left, 0))
	c.frameworkDue(n, f, f.deadline)
	c.scheduleCountDown(c.in(c.cfg.CountDownInterval))
}

func (c *Core) toFramework(f *framework, m message.Message) {
	f.lastSent = c.tick
	c.send(f.conn, m)
}

// refuse tells a framework that a call was refused; the connection goes on.
func (c *Core) refuse(f *framework, reason offer.Reason, text string) {
	if f.conn != 0 {
		c.toFramework(f, &message.Error{Reason: reason, Message: text})
	}
	c.note(Note{Event: "call refused", Framework: f.info.ID, Reason: reason, Text: text})
}

// dismiss ends a connection of a framework with a last word.
func (c *Core) dismiss(id ConnID, reason offer.Reason, text string) {
	if id == 0 || c.conns[id] == nil {
		return
	}
	c.conns[id].pending = false
	c.send(id, &message.Error{Reason: reason, Message: text, Final: true})
	c.emit(Close{id, offer.Refuse(reason, text)})
}

func (c *Core) fromFramework(id ConnID, cn *conn, m message.Message) {
	if m, ok := m.(*message.Subscribe); ok {
		cn.inverse, cn.drains = m.Inverse, m.Drains
		c.subscribe(id, cn, m)
		return
	}
	if m, ok := m.(*message.Relay); ok {
		c.relay(id, cn, m)
		return
	}
	var f *framework
	if cn.kind == connFramework {
		f = c.frameworks.mut(cn.of)
	}
	if f == nil || f.conn != id || f.state != frameworkLive {
		if !cn.pending {
			c.refuseConn(id, offer.ReasonFrameworkUnknown, "not subscribed on this connection")
		}
		return
	}
	n := cn.of
	f.unanswered = 0
	switch m.(type) {
	case *message.Accept, *message.Decline, *message.Revive, *message.Suppress:
		f.silent = 0
	}
	switch m := m.(type) {
	case *message.Alive:
		if m.Leaving {
			c.instanceLeaves(n, f)
		}
	case *message.Accept:
		c.accept(n, f, cn, m)
	case *message.Decline:
		c.decline(n, f, m)
	case *message.AnswerInverse:
		c.answerInverse(f, m)
	case *message.Demands:
		c.changeDemands(n, f, m)
	case *message.Problems:
		f.problems = message.ClipProblems(m.Problems)
	case *message.Revive:
		c.revive(f, m.Roles)
	case *message.Suppress:
		c.suppress(f, m.Roles)
	case *message.SetReady:
		c.setReady(n, m)
	case *message.KillTask:
		c.killTask(n, f, m)
	case *message.Acknowledge:
		c.acknowledge(n, f, m)
	case *message.AcknowledgeOperation:
		c.acknowledgeOperation(n, f, m)
	case *message.Reconcile:
		c.reconcile(n, f, m)
	case *message.ReconcileOperations:
		c.reconcileOperations(n, f, m)
	case *message.Teardown:
		c.retire(n, f, answerTo{})
	case *message.ShutdownExecutor:
		if _, s, ok := c.slaveOf(m.Slave); ok && s.hears() {
			c.send(s.conn, &message.ExecutorShutdown{Framework: f.info.ID, Executor: m.Executor})
		} else {
			c.refuse(f, offer.ReasonSlaveDisconnected, "executor "+short(string(m.Executor))+": slave "+short(string(m.Slave))+" is not connected")
		}
	case *message.Request:
		if !slices.Contains(f.info.Roles, m.Role) {
			c.refuse(f, offer.ReasonInvalidField, "request: role "+short(m.Role)+" is not among the framework's")
			return
		}
		ev := allocator.Requested{Framework: f.info.ID, Role: m.Role, Needs: m.Needs}
		if err := c.cfg.Allocator.Validate(ev); err != nil {
			c.refuse(f, offer.ReasonInvalidField, err.Error())
			return
		}
		c.apply(ev)
	case *message.UpdateFramework:
		c.updateFramework(n, f, m)
	case *message.CommitStore:
		c.commitStore(n, f, cn, m)
	case *message.ReadStore:
		c.readStore(n, f, cn, m)
	case *message.ToExecutor:
		if len(m.Data) > message.MaxDataBytes {
			c.refuse(f, offer.ReasonTooLarge, fmt.Sprintf("message to executor %s: data has %d bytes (allowed: at most %d)", short(string(m.Executor)),
				len(m.Data), message.MaxDataBytes))
			return
		}
		if _, s, ok := c.slaveOf(m.Slave); ok && s.connected() {
			c.send(s.conn, &message.ToExecutor{Framework: f.info.ID, Slave: m.Slave, Executor: m.Executor, Data: m.Data})
		}
	default:
		c.refuseConn(id, offer.ReasonMalformed, "message of kind "+utoa(uint64(m.Kind()))+" does not fit its type")
	}
}

func (c *Core) replaceInfo(f *framework, info offer.Framework, suppressed []string) {
	if sameFramework(&f.info, &info) && slices.Equal(f.suppressed, suppressed) {
		return
	}
	f.info, f.suppressed = info, suppressed
	c.rescindRoles(f)
	c.dropDemands(f, f.info.Roles)
	c.holdQuotaRoles(f)
	c.apply(allocator.FrameworkUpdated{Framework: f.info, Suppressed: union(f.suppressed, f.held)})
}

// frameworkLost notes that a framework's connection has ended: its offers return, its tasks go on, its time runs.
func (c *Core) frameworkLost(n uint32, f *framework) {
	f.conn, f.later = 0, nil
	if f.state != frameworkLive {
		return
	}
	c.counts.away++
	f.kept, f.extended = c.in(c.cfg.StandByGrace), false
	if len(f.standbys) > 0 {
		c.standByDue(n, f)
	}
	c.returnOffers(f)
	c.apply(allocator.FrameworkActive{Framework: f.info.ID, Active: false})
	c.note(Note{Event: "framework disconnected", Framework: f.info.ID})
	c.awaitFramework(n, f, f.info.FailoverTimeout)
}

// frameworkTimer sends a heartbeat on a quiet connection, or retires a framework whose time is over.
func (c *Core) frameworkTimer(n uint32, f *framework) {
	f.due = 0
	switch {
	case f.state != frameworkLive:
	case f.conn == 0 && len(f.standbys) > 0: // one of them leads soon
		c.frameworkDue(n, f, c.in(c.cfg.StandByGrace))
	case f.conn == 0 && f.busy: // somebody may be about to come back
		c.frameworkDue(n, f, c.in(c.cfg.RetryDelay))
	case f.conn == 0:
		c.retire(n, f, answerTo{})
	default:
		next := f.lastSent + moment(c.cfg.Heartbeat)
		if next <= c.tick {
			c.toFramework(f, &message.Heartbeat{})
			next = c.in(c.cfg.Heartbeat)
		}
		c.frameworkDue(n, f, next)
	}
}

func (c *Core) revive(f *framework, roles []string) {
	all := len(roles) == 0
	roles, bad := c.rolesOf(f, roles)
	if bad != "" {
		c.refuse(f, offer.ReasonInvalidField, "revive: "+bad)
		return
	}
	f.suppressed = without(f.suppressed, roles)
	for _, d := range c.describing(f) {
		d.suppressed = without(d.suppressed, d.named(roles, all))
	}
	if open := without(roles, f.held); len(open) > 0 {
		c.apply(allocator.Revived{Framework: f.info.ID, Roles: open})
	}
}

func (c *Core) suppress(f *framework, roles []string) {
	all := len(roles) == 0
	roles, bad := c.rolesOf(f, roles)
	if bad != "" {
		c.refuse(f, offer.ReasonInvalidField, "suppress: "+bad)
		return
	}
	f.suppressed = union(f.suppressed, roles)
	for _, d := range c.describing(f) {
		d.suppressed = union(d.suppressed, d.named(roles, all))
	}
	c.apply(allocator.Suppressed{Framework: f.info.ID, Roles: roles})
}

// rolesOf checks roles that a framework names; none means all of its own. The result is sorted.
func (c *Core) rolesOf(f *framework, roles []string) ([]string, string) {
	if len(roles) == 0 {
		return sorted(f.info.Roles), ""
	}
	for _, r := range roles {
		if !slices.Contains(f.info.Roles, r) {
			return nil, "role " + short(r) + " is not among the framework's"
		}
	}
	return sorted(roles), ""
}

func (c *Core) updateFramework(n uint32, f *framework, m *message.UpdateFramework) {
	info := m.Framework
	if info.ID == "" {
		info.ID = f.info.ID
	}
	if info.Principal == "" {
		info.Principal = f.info.Principal
	}
	if len(info.Roles) == 0 {
		info.Roles = f.info.Roles
		for _, d := range c.describing(f) {
			info.Roles = d.info.Roles
		}
	}
	bad := registry.ValidateFramework(&info)
	switch {
	case bad != nil:
	case info.ID != f.info.ID:
		bad = offer.Refuse(offer.ReasonInvalidField, "framework id: cannot change")
	case info.Principal != f.info.Principal:
		bad = offer.Refuse(offer.ReasonPrincipalChanged, "principal: cannot change")
	case info.User != f.info.User:
		bad = offer.Refuse(offer.ReasonInvalidField, "user: cannot change")
	case info.NoCheckpoint != f.info.NoCheckpoint:
		bad = offer.Refuse(offer.ReasonInvalidField, "checkpoint: cannot change")
	default:
		bad = registry.ValidateRoles(m.Suppressed)
	}
	if bad != nil {
		c.refuse(f, bad.Reason, "update framework: "+bad.Message)
		return
	}
	f.later = &described{info, sorted(m.Suppressed)}
	c.proposeUpdate(n, f)
}

// proposeUpdate proposes what a framework has said last of itself, unless another change of it is under way: then this comes after it.
func (c *Core) proposeUpdate(n uint32, f *framework) {
	if f.busy || f.later == nil {
		return
	}
	d := *f.later
	f.busy, f.later = true, nil
	c.propose(&frameworkUpdate{n, d}, &registry.UpdateFramework{Framework: d.info})
	f.update = c.nextToken
}

type frameworkUpdate struct {
	n uint32
	described
}

// describing returns what the framework has said of itself on the connection that it has, as updates or as a subscription that it asked for
// once more, and that is not committed yet, in order: what it says of suppression is older than what the framework says meanwhile.
func (c *Core) describing(f *framework) (out []*described) {
	if p := c.proposals[f.update]; p != nil {
		switch then := p.then.(type) {
		case *frameworkUpdate:
			out = append(out, &then.described)
		case *resubscription:
			if then.sub.conn == f.conn {
				out = append(out, &then.sub.described)
			}
		}
	}
	if f.waiting != nil && f.waiting.conn == f.conn {
		out = append(out, &f.waiting.described)
	}
	if f.later != nil {
		out = append(out, f.later)
	}
	return out
}

// named is what a list of roles means for the new description, given whether it was all of them.
func (d *described) named(roles []string, all bool) []string {
	if all {
		return sorted(d.info.Roles)
	}
	return roles
}

func (u *frameworkUpdate) committed(c *Core, results []registry.Result) {
	f := c.frameworks.mut(u.n)
	f.busy, f.update = false, 0
	if bad := results[0].Err; bad != nil {
		c.refuse(f, bad.Reason, bad.Message)
	} else {
		c.replaceInfo(f, u.info, u.suppressed)
	}
	c.goOn(u.n, f)
}

func sameFramework(a, b *offer.Framework) bool {
	if len(a.MinAllocatable) != len(b.MinAllocatable) || len(a.Constraints) != len(b.Constraints) {
		return false
	}
	for _, role := range a.Roles {
		if !slices.EqualFunc(a.MinAllocatable[role], b.MinAllocatable[role], resource.Quantities.Equal) {
			return false
		}
		if !slices.EqualFunc(a.Constraints[role], b.Constraints[role], slices.Equal) {
			return false
		}
	}
	return a.Name == b.Name && a.User == b.User && slices.Equal(a.Roles, b.Roles) && a.Principal == b.Principal && a.Hostname == b.Hostname &&
		a.WebURL == b.WebURL && slices.Equal(a.Labels, b.Labels) && a.FailoverTimeout == b.FailoverTimeout && a.NoCheckpoint == b.NoCheckpoint &&
		a.Capabilities == b.Capabilities
}
