package poolcore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// maxFailures is how many machines in a row may fail to register before their pool pauses.
	maxFailures = 3
	// assumedBoot is the boot time of a pool that has seen none.
	assumedBoot = time.Minute
	// leaderGrace is how long slaves have to find a new leader before any is given up.
	leaderGrace = time.Minute
)

// machine is one machine of a pool.
type machine struct {
	key string
	record
	// slaves are those that name it, as of the last survey. A slave that has lost its identity leaves
	// an unreachable one behind.
	slaves []mastercore.PoolSlave

	calling             bool // a call of the provider is in flight
	attempts            int  // of that call
	listed              bool // a listing has had it, under this leader
	ended, deleted      bool // by the provider's word
	releasing, released bool
	idleSince           time.Time // zero while it is not idle
	wantedFor           string    // the waiting demand that will use it
	wantedSince         time.Time // since when that demand could have started
	forGuarantee        bool      // it is kept for a guarantee; see keepForGuarantees
	leftOver            bool      // its joint order has failed, and it has had no work since
	yields              bool      // waiting work needs its place
}

// slave returns the slave that stands for the machine, or the zero one.
func (m *machine) slave() (s mastercore.PoolSlave) {
	for _, o := range m.slaves {
		if o.Present || !s.Present {
			s = o
		}
	}
	return s
}

// exists reports whether the provider has confirmed the machine, with an ID or without, or is about to.
func (m *machine) exists() bool {
	return m.ID != "" || m.Slave != "" || m.Phase == booting || m.calling
}

// is reports whether the machine is of a type as that is defined now. One from before a change says
// nothing about new ones.
func (m *machine) is(t pool.Type) bool {
	return m.Type == t.Name && (m.Digest == 0 || m.Digest == digest(t))
}

func (m *machine) unconfirmed() bool { return m.Phase == creating }

func (m *machine) present() bool { return m.slave().Present }

func (m *machine) reserved() bool {
	return slices.ContainsFunc(m.slaves, func(s mastercore.PoolSlave) bool { return s.Reserved })
}

// idle reports whether the machine is known to have no work.
func (m *machine) idle() bool {
	return m.present() && !slices.ContainsFunc(m.slaves, func(s mastercore.PoolSlave) bool { return !s.Lost && (!s.Present || s.Work > 0) })
}

// stays reports whether the machine counts towards the pool's minimum.
func (m *machine) stays() bool {
	return m.Phase != removing && m.Phase != deleting && !m.slave().Reclaimed
}

func (c *Core) enter(m *machine, to phase, why string) {
	if (m.Phase == creating || m.Phase == booting) && to != booting {
		c.save.Tokens = append(c.save.Tokens, Token{Pool: m.Pool, Key: m.key})
	}
	m.Phase, m.Since, m.Removed, m.Join, m.attempts, m.released = to, c.now, why, Join{}, 0, false
	c.saveMachine(m)
	c.emit(Note{"machine " + string(to), m.Pool, m.key, why})
}

// forget drops a machine's record, and keeps what it has cost.
func (c *Core) forget(p *group, m *machine) {
	if m.Phase == creating || m.Phase == booting {
		c.save.Tokens = append(c.save.Tokens, Token{Pool: m.Pool, Key: m.key})
	}
	hours := c.hours(m)
	p.Hours, p.Cost = p.Hours+hours, p.Cost+hours*m.Price
	p.machines = slices.DeleteFunc(p.machines, func(o *machine) bool { return o == m })
	delete(p.byKey, m.key)
	c.saveState(p)
	c.write(machineKind, m.key, nil)
}

func (c *Core) hours(m *machine) float64 { return max(0, c.now.Sub(m.Created).Hours()) }

func (c *Core) operate(verb message.Verb, slave offer.SlaveID) {
	call := message.Operate{Verb: verb, Slave: slave}
	if verb == message.VerbDrain {
		call.Drain.MaxGrace = -1
	}
	c.emit(Operate{call})
}

// matchSlaves gives each machine its slaves.
func (c *Core) matchSlaves() {
	byMachine := map[[2]string][]mastercore.PoolSlave{} // looked up
	byID := map[offer.SlaveID]mastercore.PoolSlave{}    // looked up
	for _, s := range c.survey.PoolSlaves {
		byMachine[[2]string{s.Pool, s.Machine}] = append(byMachine[[2]string{s.Pool, s.Machine}], s)
		byID[s.ID] = s
	}
	for _, p := range c.pools {
		for _, m := range slices.Concat(p.machines, p.unclaimed) {
			m.slaves = byMachine[[2]string{p.def.Name, m.key}]
			// A slave that was restarted without the attributes still runs on its machine.
			if s, ok := byID[m.Slave]; ok && (s.Pool != p.def.Name || s.Machine != m.key) {
				m.slaves = append(m.slaves, s)
			}
		}
	}
}

// claimStrays adopts the listed machines without a record that have a slave, and deletes the others
// that this lineage has made.
func (c *Core) claimStrays(p *group) {
	p.unclaimed = slices.DeleteFunc(p.unclaimed, func(m *machine) bool {
		switch {
		case len(m.slaves) > 0:
			c.enter(m, running, "")
		case p.made(m.key):
			c.enter(m, deleting, "was given up, and has appeared since")
		default:
			return false
		}
		p.add(m)
		return true
	})
}

// updateMachines follows what the slaves have done.
func (c *Core) updateMachines(p *group) {
	c.claimStrays(p)
	for _, m := range slices.Clone(p.machines) {
		if id := m.slave().ID; id != "" && id != m.Slave {
			m.Slave = id
			c.saveMachine(m)
		}
		m.leftOver = m.leftOver && m.slave().Work == 0
		switch m.Phase {
		case creating, booting:
			c.awaitSlave(p, m)
		case running, removing:
			if len(m.slaves) == 0 {
				c.enter(m, deleting, "its slave has gone")
			}
		}
		switch {
		case m.Phase != running && m.Phase != removing || !m.idle():
			m.idleSince = time.Time{}
		case m.idleSince.IsZero():
			m.idleSince = c.now
		}
	}
	c.learnSizes(p)
	c.learnOverhead(p)
	c.learnSupport(p)
}

func (c *Core) awaitSlave(p *group, m *machine) {
	switch late := c.now.Sub(m.Since) > p.bootTimeout() && c.now.Sub(c.began) > min(leaderGrace, p.bootTimeout()); {
	case len(m.slaves) > 0:
		took := max(c.now.Sub(m.Created), SurveyEvery)
		p.BootTime = (3*cmp.Or(p.BootTime, took) + took) / 4
		if p.Booted = c.now; !p.paused() {
			p.Failures = 0
		}
		c.saveState(p)
		c.enter(m, running, "")
	case m.calling:
	case p.Deleting:
		c.enter(m, deleting, "its pool was deleted")
	case late && m.Phase == booting:
		c.failBoot(p, m, fmt.Sprintf("its slave did not register within %v", p.bootTimeout()))
	case late:
		why := fmt.Sprintf("the provider did not confirm a machine within %v", p.bootTimeout())
		p.gaveUp = c.now
		c.refuse(p, m, why, "")
		c.enter(m, deleting, why)
	}
}

// failBoot gives a machine up. It counts towards a pause unless another has registered in its time.
func (c *Core) failBoot(p *group, m *machine, why string) {
	c.enter(m, deleting, why)
	if p.Booted.After(m.Created) || p.paused() {
		return
	}
	p.Failures++
	c.saveState(p)
	if p.paused() {
		c.emit(Note{"pool paused", p.def.Name, m.key, why})
	}
}

// learnSizes takes for each type the least that its slaves have.
func (c *Core) learnSizes(p *group) {
	for _, t := range p.def.Types {
		var size resource.Resources
		for _, m := range p.machines {
			switch s := m.slave(); {
			case !s.Present || s.Reserved || !m.is(t):
			case size == nil:
				size = s.Size
			default: // slaves on one host have different ports
				size = size.Filter(isScalar).Intersect(s.Size).Add(size.Filter(func(e resource.Resource) bool { return !isScalar(e) }))
			}
		}
		const most = 2 << 10 // bytes, which keeps the state within one item
		if text := size.String(); len(size) > 0 && len(text) <= most && p.Sizes[t.Name] != text {
			if p.Sizes == nil {
				p.Sizes = map[string]string{}
			}
			p.Sizes[t.Name] = text
			c.saveState(p)
		}
	}
}

func isScalar(e resource.Resource) bool { return e.Type == resource.ScalarType }

// due returns the running machines to remove, those that have been idle for longest first.
func (c *Core) due(p *group) (list []*machine) {
	surplus := p.surplus()
	staying := 0
	for _, m := range p.machines {
		if m.stays() && !surplus[m] && !m.unconfirmed() { // the provider may yet refuse it
			staying++
		}
	}

	idle := p.idleMachines()
	for i, m := range idle {
		needed := staying <= p.def.Min || m.wantedFor != "" || m.forGuarantee
		expired := m.leftOver || c.now.Sub(m.idleSince) >= p.idleTime(len(idle)-i)
		switch {
		case !m.stays(), surplus[m]:
			list = append(list, m)
		case p.Deleting, m.yields, expired && !needed:
			list = append(list, m)
			staying--
		}
	}
	return list
}

// shrink moves machines towards their removal.
func (c *Core) shrink(p *group) {
	surplus := p.surplus()
	for _, m := range c.due(p) {
		why := fmt.Sprintf("was idle for %v", c.now.Sub(m.idleSince).Round(time.Second))
		if m.slave().Reclaimed {
			why = "is being reclaimed"
		} else if p.Deleting {
			why = "its pool was deleted"
		} else if surplus[m] {
			why = overLimit
		} else if m.yields {
			why = makingWay
		} else if m.leftOver {
			why = "the provider has refused the rest of its order"
		}
		m.Deactivated = m.Deactivated || !m.slave().Inactive
		c.enter(m, removing, why)
	}
	for _, m := range slices.Clone(p.machines) {
		switch s := m.slave(); {
		case m.Phase == removing:
			c.remove(m)
		case m.Phase == deleting:
			c.finish(p, m)
		case surplus[m] && !p.Deleting:
			c.retire(m)
		case m.Phase != running || !s.Present || s.Draining:
		case p.Deleting:
			c.operate(message.VerbDrain, s.ID)
		case m.Deactivated && s.Inactive:
			c.operate(message.VerbReactivate, s.ID)
		case m.Deactivated && c.now.Sub(m.Since) > leaderGrace: // no deactivation is still on its way
			m.Deactivated = false
			c.saveMachine(m)
		}
	}
}

// remove takes a machine out of use, and goes on only if it is still idle then.
func (c *Core) remove(m *machine) {
	active := slices.IndexFunc(m.slaves, func(s mastercore.PoolSlave) bool { return s.Present && !s.Inactive })
	switch {
	case m.reserved() || m.present() && !m.idle():
		c.enter(m, running, "")
	case !m.present():
	case active >= 0:
		m.released = false
		c.operate(message.VerbDeactivate, m.slaves[active].ID)
	case m.released:
		c.enter(m, deleting, m.Removed)
		c.operate(message.VerbMarkGone, m.slave().ID)
	case !m.releasing:
		m.releasing = true
		c.emit(Release{m.Pool, m.key, m.slave().ID})
	}
}

// finish marks the slaves of a deleting machine gone, and then forgets it. A slave that cannot hear of
// that may still run tasks, so it is marked only once the provider has ended its machine.
func (c *Core) finish(p *group, m *machine) {
	for _, s := range m.slaves {
		if s.Present || m.ended || m.deleted {
			c.operate(message.VerbMarkGone, s.ID)
		}
	}
	if !m.deleted || len(m.slaves) > 0 {
		return
	}
	// A provider may not find a machine that it has only just made, even by its ID.
	if m.ID == "" || m.Slave == "" && !m.listed {
		p.Doubt = c.now
	} else {
		p.forgotten[m.key] = c.now
	}
	c.forget(p, m)
	c.emit(Note{"machine deleted", m.Pool, m.key, m.Removed})
}

// cutOff reports whether most of a pool's slaves are silent or unfit. The fault is then probably not
// theirs, and new machines would share it.
func (p *group) cutOff() bool {
	registered, silent := 0, 0
	for _, m := range p.machines {
		if m.Phase == running || m.Phase == removing {
			registered++
			if s := m.slave(); !s.Present || s.Unfit && !s.Reclaimed {
				silent++
			}
		}
	}
	return silent > 1 && 2*silent > registered
}
