package mastercore

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// Maintenance is what the schedule means for one slave. Views share it, so it is replaced and
// never changed.
type Maintenance struct {
	Machine        message.Machine // as the schedule names it
	Unavailability offer.Unavailability
	// Down means that the slave's tasks are killed and its resources are not offered. Unlike in
	// Mesos, the slave keeps its ID, and with it its reservations and volumes.
	Down  bool
	Asked []Asked
}

// Asked is the latest inverse offer to one framework for one slave.
type Asked struct {
	Framework offer.FrameworkID
	Offer     offer.OfferID // empty unless it is outstanding
	Answered  bool          // this offer or an earlier one
	Accepted  bool
	At        time.Time // of the last answer, or else of the offer
}

// maintenanceState is the schedule as it is committed.
type maintenanceState struct {
	schedule    Schedule
	index       scheduleIndex
	changing    bool // a change waits for the registry
	nextInverse uint64
}

func (s *slave) down() bool { return s.maintenance != nil && s.maintenance.Down }

// withheld reports whether an operator keeps the slave's resources out of offers.
func (s *slave) withheld() bool { return s.inactive || s.down() }

// wantedDrain returns the drain that the slave should carry out, or nil.
func (s *slave) wantedDrain() *offer.Drain {
	if s.drain == nil && s.down() {
		return &offer.Drain{MaxGrace: -1}
	}
	if s.drain != nil && s.drain.MarkGone && !s.drainEndsGone() {
		plain := *s.drain
		plain.MarkGone = false // or the slave reports its tasks as gone, and frameworks give their volumes up
		return &plain
	}
	return s.drain
}

func (s *slave) unavailability() *offer.Unavailability {
	if s.maintenance == nil {
		return nil
	}
	return new(s.maintenance.Unavailability)
}

// scheduleChange is an operator's change of the schedule that waits for the registry.
type scheduleChange struct {
	next Schedule
	to   answerTo
}

func (c *Core) operateMaintenance(m *message.Operate, to answerTo) {
	next, err := c.maintenance.schedule.after(m)
	switch {
	case c.maintenance.changing:
		c.answer(to, offer.Refuse(offer.ReasonLimitReached, "another change of the maintenance schedule is in flight"))
	case err != nil:
		c.answer(to, offer.Refuse(offer.ReasonInvalidField, err.Error()))
	default:
		c.maintenance.changing = true
		c.propose(&scheduleChange{next, to}, next.change())
	}
}

func (ch *scheduleChange) committed(c *Core, results []registry.Result) {
	c.maintenance.changing = false
	if results[0].Err == nil {
		c.setSchedule(ch.next)
		c.note(Note{Event: "maintenance changed"})
	}
	c.answer(ch.to, results[0].Err)
}

func (c *Core) setSchedule(next Schedule) {
	c.maintenance.schedule, c.maintenance.index = next, next.index()
	for n, s := range c.slaves.all() {
		if !s.exists() {
			continue
		}
		if m := c.maintenance.index.find(&s.info); !sameMaintenance(m, s.maintenance) {
			c.setMaintenance(n, c.slaves.mut(n), m)
		}
	}
}

func sameMaintenance(a, b *Maintenance) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Machine == b.Machine && a.Down == b.Down && a.Unavailability.Start.Equal(b.Unavailability.Start) &&
		a.Unavailability.Duration == b.Unavailability.Duration
}

// setMaintenance rescinds the offers and inverse offers that state the former plan, and starts or
// ends the drain of a machine that goes down or comes up.
func (c *Core) setMaintenance(n uint32, s *slave, m *Maintenance) {
	c.rescindSlave(s)
	c.rescindInverse(s)
	wasDown := s.down()
	s.maintenance = m
	if s.allocated {
		c.apply(allocator.SlaveUnavailable{Slave: s.info.ID}) // the allocator forgets its inverse offers
		c.announceMaintenance(s)
	}
	if wasDown == s.down() {
		return
	}
	c.setInactive(s, s.inactive)
	if s.connected() {
		c.beginDrain(n, s)
	}
}

// announceMaintenance passes a slave's window to the allocator, which then makes inverse offers. It
// makes none once the machine is down.
func (c *Core) announceMaintenance(s *slave) {
	if s.maintenance != nil && !s.down() {
		c.apply(allocator.SlaveUnavailable{Slave: s.info.ID, Unavailability: s.unavailability()})
	}
}

// setAsked records an inverse offer or its answer, and drops the records of removed frameworks.
func (c *Core) setAsked(s *slave, a Asked) {
	m := *s.maintenance
	m.Asked = append(slices.DeleteFunc(slices.Clone(m.Asked), func(old Asked) bool {
		_, _, live := c.frameworkOf(old.Framework)
		return !live || old.Framework == a.Framework
	}), a)
	s.maintenance = &m
}

func (s *slave) askedOf(id offer.FrameworkID) Asked {
	if s.maintenance != nil {
		for _, a := range s.maintenance.Asked {
			if a.Framework == id {
				return a
			}
		}
	}
	return Asked{Framework: id}
}

// sendInverse skips frameworks that do not know inverse offers.
func (c *Core) sendInverse(m *message.InverseOffers) {
	if _, f, ok := c.frameworkOf(m.Framework); ok && c.conns[f.conn] != nil && c.conns[f.conn].inverse {
		c.sendToFramework(f, m)
	}
}

func (c *Core) newInverseID(slave uint32) offer.OfferID {
	c.maintenance.nextInverse++
	return offer.OfferID("i-" + utoa(c.cfg.Reign) + "-" + utoa(c.maintenance.nextInverse) + "-" + utoa(uint64(slave)))
}

// makeInverseOffers sends the inverse offers that are due.
func (c *Core) makeInverseOffers() {
	if len(c.maintenance.index) == 0 {
		return
	}
	for _, due := range c.cfg.Allocator.Inverse(c.now, nil) {
		n, s, ok := c.slaveOf(due.Slave)
		if !ok || s.maintenance == nil {
			continue
		}
		a := s.askedOf(due.Framework)
		a.Offer = c.newInverseID(n)
		if !a.Answered {
			a.At = c.now
		}
		c.setAsked(s, a)
		c.sendInverse(&message.InverseOffers{Framework: due.Framework,
			Offers: []message.InverseOffer{{ID: a.Offer, Slave: s.info.ID, Address: s.info.Address, Unavailability: due.Unavailability}}})
	}
}

// rescindInverse withdraws a slave's inverse offers and forgets their answers.
func (c *Core) rescindInverse(s *slave) {
	if s.maintenance == nil {
		return
	}
	m := *s.maintenance
	for _, a := range m.Asked {
		if a.Offer != "" {
			c.sendInverse(&message.InverseOffers{Framework: a.Framework, Rescinded: []offer.OfferID{a.Offer}})
		}
	}
	m.Asked = nil
	s.maintenance = &m
}

// answerInverse ignores unknown IDs, which may have been rescinded on the way. An ID ends in the
// number of its slave.
func (c *Core) answerInverse(f *framework, m *message.AnswerInverse) {
	for _, id := range m.Offers {
		n, err := strconv.ParseUint(string(id[strings.LastIndexByte(string(id), '-')+1:]), 10, 32)
		if err != nil || n > uint64(c.maxSlave) {
			continue
		}
		if s := c.slaves.get(uint32(n)); s.askedOf(f.info.ID).Offer == id {
			c.setAsked(c.slaves.mut(uint32(n)), Asked{Framework: f.info.ID, Answered: true, Accepted: m.Accept, At: c.now})
			c.apply(allocator.InverseAnswered{Framework: f.info.ID, Slave: s.info.ID, Accepted: m.Accept,
				Refuse: max(m.Filter.Duration(), c.cfg.MinRefuse)})
		}
	}
}

// returnInverse ends a framework's outstanding inverse offers with its connection, so that the
// next connection is asked again.
func (c *Core) returnInverse(f *framework) {
	if len(c.maintenance.index) == 0 {
		return
	}
	for n, s := range c.slaves.all() {
		if a := s.askedOf(f.info.ID); a.Offer != "" {
			a.Offer = ""
			c.setAsked(c.slaves.mut(n), a)
			c.apply(allocator.InverseAnswered{Framework: f.info.ID, Slave: s.info.ID, Accepted: a.Accepted})
		}
	}
}

// Schedule returns the maintenance schedule.
func (v *viewData) Schedule() Schedule { return v.schedule }
