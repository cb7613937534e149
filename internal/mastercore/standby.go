package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/internal/registry"
	"github.com/meros-project/meros/offer"
)

// Instances of a framework that stand by for each other (offer.StandBy) are one framework, found by name and principal. The one that leads is on record,
// by the nonce of its session. The others wait on their connections, in the order in which they came. The first of them leads when the one on record
// has been away for StandByGrace; under a new master it has ReturnGrace to come back, because it must first find that. While somebody waits, the one
// that leads is asked every second whether it is there: a machine without power closes no connection.
//
// A wrong guess costs only a takeover, because the store fences the replaced instance. So nobody waits
// for an instance that has announced its stop, was silent already, or has restarted.

// instanceOf names the instance that a session is: by its nonce, or as one that cannot be told from others.
func instanceOf(nonce offer.UUID) offer.UUID {
	if nonce.IsZero() {
		return offer.UUID{0: 0xff, 15: 0xff}
	}
	return nonce
}

// noInstance is on record after the leading instance has left. No session has it.
func noInstance() offer.UUID { return offer.UUID{0: 0xff, 15: 0xfe} }

// knowName makes a framework known by its name, if its instances stand by.
func (c *Core) knowName(n uint32, f *framework) {
	if f.info.Capabilities.Has(offer.StandBy) {
		c.standing[f.info.Name] = append(c.standing[f.info.Name], n)
	}
}

// oneOf finds the framework of which somebody new is an instance; empty if it is the first. Two of one name that show different certificates would both
// lead, each with a store of its own, and whoever started them takes them for one: the second is refused.
func (c *Core) oneOf(info *offer.Framework) (id offer.FrameworkID, bad *offer.Refusal) {
	whose, taken := "", false
	if first := c.naming[info.Name]; first != nil {
		whose, taken = first.info.Principal, true
	}
	for _, n := range c.standing[info.Name] {
		f := &c.frameworks.get(n).info
		if f.Principal == info.Principal {
			return f.ID, nil
		}
		whose, taken = f.Principal, true
	}
	if !taken || whose == info.Principal {
		return "", nil
	}
	return "", offer.Refuse(offer.ReasonPrincipalChanged, "framework "+short(info.Name)+" has the principal "+short(whose)+", not "+short(info.Principal)+
		": instances that stand by for each other need certificates with the same common name, and another framework needs another name")
}

// standBy lets an instance wait, unless it is its turn to lead, or it leads and has only another name for itself. What was admitted without instances
// that stand by stays so: the registry refuses.
func (c *Core) standBy(n uint32, f *framework, sub *subscription) bool {
	if !sub.info.Capabilities.Has(offer.StandBy) || !f.info.Capabilities.Has(offer.StandBy) ||
		sub.instance == f.instance || sub.conn == f.conn {
		return false
	}
	if f.conn == 0 && f.kept != 0 && len(f.standbys) == 0 {
		// The first standby shows that this master can be reached. The leading instance gets a moment more.
		f.kept = max(f.kept, c.in(c.cfg.StandByGrace/2))
	}
	if c.vacant(f) || f.conn == 0 && !f.busy && restarted(&f.info, &sub.info) {
		return false
	}
	if len(f.standbys) >= c.cfg.MaxStandbys {
		c.dismiss(sub.conn, offer.ReasonLimitReached, "framework "+string(f.info.ID)+": "+utoa(uint64(len(f.standbys)))+" standby instances are connected already")
		return true
	}
	for _, other := range f.standbys { // the same one, whose connection is no more
		if other.instance == sub.instance {
			c.conns[other.conn].stands = 0
			f.leaves(other.conn)
			break
		}
	}
	cn := c.conns[sub.conn]
	cn.pending, cn.wants, cn.stands = true, connFramework, n
	if f.standbys = append(f.standbys, sub); len(f.standbys) == 1 {
		f.unanswered = 0
	}
	c.send(sub.conn, c.standByMessage())
	c.note(Note{Event: "framework instance stands by", Framework: f.info.ID})
	c.standByDue(n, f)
	return true
}

// restarted reports whether a new instance serves at the address of the one on record, which must
// then have ended.
func restarted(was, is *offer.Framework) bool { return is.WebURL != "" && is.WebURL == was.WebURL }

func (c *Core) standByMessage() *message.StandBy {
	return &message.StandBy{Heartbeat: c.cfg.Heartbeat, Relays: true}
}

// relay forwards a message from a stand-by instance to the leading one, or back. It never crosses
// frameworks: the receiver is looked up in the sender's own.
func (c *Core) relay(id ConnID, cn *conn, m *message.Relay) {
	switch {
	case len(m.Data) > message.MaxRelayBytes:
		c.refuseConn(id, offer.ReasonTooLarge, "a message between instances has "+utoa(uint64(len(m.Data)))+" bytes (allowed: at most "+
			utoa(message.MaxRelayBytes)+")")
	case cn.stands != 0:
		if f := c.frameworks.get(cn.stands); f.conn != 0 && f.state == frameworkLive {
			c.send(f.conn, &message.Relay{Instance: uint64(id), Data: m.Data})
		}
	case cn.kind == connFramework:
		if to := c.conns[ConnID(m.Instance)]; to != nil && to.stands == cn.of && c.frameworks.get(cn.of).conn == id {
			c.send(ConnID(m.Instance), &message.Relay{Data: m.Data})
		}
	case !cn.pending:
		c.refuseConn(id, offer.ReasonFrameworkUnknown, "not subscribed on this connection")
	}
}

// vacant reports whether another instance may lead.
func (c *Core) vacant(f *framework) bool { return f.conn == 0 && !f.busy && c.tick >= f.kept }

// standByDue sets the time of the next look at those who wait: when the place may be vacant, or to let them hear something.
func (c *Core) standByDue(n uint32, f *framework) {
	at := c.in(standByLook)
	if f.conn == 0 {
		at = min(at, max(f.kept, c.in(standByPause)))
	}
	if f.stood == 0 || at < f.stood {
		f.stood = at
		c.timers.set(timerStandBy, uint64(n), at)
	}
}

const (
	standByPause = 100 * time.Millisecond // between two looks while a change of the framework is under way
	standByLate  = 250 * time.Millisecond // a timer that is later shows that this master was stalled
	standByLook  = time.Second            // between two questions to the one that leads
)

// instanceLeaves hands a framework over whose leading instance stops cleanly. With no standby to
// take over, the vacancy is recorded, so that no later master waits for the instance either.
func (c *Core) instanceLeaves(n uint32, f *framework) {
	if !f.info.Capabilities.Has(offer.StandBy) {
		return
	}
	c.note(Note{Event: "framework instance leaves", Framework: f.info.ID})
	c.emit(Close{Conn: f.conn})
	c.dropLeader(n, f)
	if !f.busy && f.conn == 0 {
		f.busy = true
		c.propose(&vacated{n}, &registry.LeadFramework{ID: f.info.ID, Instance: noInstance()})
	}
}

type vacated struct{ n uint32 }

func (v *vacated) committed(c *Core, results []registry.Result) {
	f := c.frameworks.mut(v.n)
	f.busy = false
	if results[0].Err == nil {
		f.instance = noInstance()
	}
	c.goOn(v.n, f)
	c.promoteStandby(f)
}

// dropLeader lets a standby take over at once from the instance whose connection is being closed.
func (c *Core) dropLeader(n uint32, f *framework) {
	c.frameworkLost(n, f)
	f.kept = 0
	c.promoteStandby(f)
}

// promoteStandby lets the first standby lead, if the place is vacant.
func (c *Core) promoteStandby(f *framework) {
	if len(f.standbys) == 0 || f.state != frameworkLive || !c.vacant(f) {
		return
	}
	first := f.standbys[0]
	f.standbys, f.kept = slices.Delete(f.standbys, 0, 1), 0
	cn := c.conns[first.conn]
	cn.pending, cn.stands = false, 0
	first.info.ID = f.info.ID
	c.note(Note{Event: "framework instance takes over", Framework: f.info.ID})
	c.resubscribe(first)
}

// standByTimer looks after a framework's standbys. Silence is counted in heartbeats and not in time,
// and a late timer extends the grace once, so that a stalled master does not blame the instance.
func (c *Core) standByTimer(n uint32, f *framework, late time.Duration) {
	f.stood = 0
	if late > standByLate && f.conn == 0 && f.kept != 0 && !f.extended {
		f.kept, f.extended = max(f.kept, c.in(c.cfg.StandByGrace)), true
	}
	c.promoteStandby(f)
	switch {
	case len(f.standbys) == 0 || f.conn == 0:
	case times(standByLook, f.unanswered) >= c.cfg.SilenceLimit:
		c.note(Note{Event: "framework instance silent", Framework: f.info.ID})
		c.dismiss(f.conn, offer.ReasonFrameworkConflict, "framework "+string(f.info.ID)+": this instance did not answer, and another takes its place")
		c.dropLeader(n, f)
	default:
		f.unanswered++
		c.toFramework(f, &message.Heartbeat{})
	}
	if len(f.standbys) == 0 {
		return
	}
	if c.tick >= f.told {
		f.told = c.in(c.cfg.Heartbeat)
		for _, sub := range f.standbys {
			c.send(sub.conn, &message.Heartbeat{})
		}
	}
	c.standByDue(n, f)
}

// leaves takes the connection of one who waited off the list.
func (f *framework) leaves(id ConnID) {
	f.standbys = slices.DeleteFunc(f.standbys, func(s *subscription) bool { return s.conn == id })
}

// dismissStandbys sends those who wait for a framework away that is no more.
func (c *Core) dismissStandbys(f *framework) {
	for _, sub := range f.standbys {
		c.dismiss(sub.conn, offer.ReasonFrameworkCompleted, "framework "+string(f.info.ID)+" was removed; its id is retired")
	}
	f.standbys = nil
}
