package poolcore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/demandid"
	"github.com/meros-project/meros/offer"
)

const (
	// The refused machines of a joint order are retried for the boot timeout, within these bounds.
	shortestRetry, longestRetry = avoidFor + time.Minute, 30 * time.Minute
	// A suspension doubles from firstWait to longestWait, and is forgotten longestWait after its end.
	firstWait, longestWait = 10 * time.Minute, 4 * time.Hour
)

// A jointOrder is stored with machines that are of use only together, until the provider has confirmed
// them all. The machines of one order have the same record.Added, and may be of several pools.
type jointOrder struct {
	Size int `json:"size"` // the slaves that its demand needs, including those that exist
	// Incomplete is true from a refusal until the rest is ordered again. The first refusal sets Deadline.
	Incomplete bool      `json:"incomplete,omitempty"`
	Deadline   time.Time `json:"deadline,omitzero"`
}

// A suspension keeps a pool from repeating a purchase that a refusal of one type has made useless.
type suspension struct {
	Until time.Time     `json:"until"`
	Wait  time.Duration `json:"wait_ns"`
	Error string        `json:"error"`
	// It bars joint orders from Size up, unless that is zero, that need more of the type than the
	// provider has Given.
	Size  int `json:"size,omitempty"`
	Given int `json:"given,omitempty"`
	// Swaps is true if no idle machine may make way for the type.
	Swaps bool `json:"swaps,omitempty"`
}

// suspended returns the suspension of a type that is in force, or the zero one.
func (p *group) suspended(now time.Time, kind string) suspension {
	left := p.Suspensions[kind].Until.Sub(now)
	if left <= 0 || left > longestRetry+longestWait { // the latter was set by a wrong clock
		return suspension{}
	}
	return p.Suspensions[kind]
}

// suspend begins or prolongs the suspension of a refused type, whose wait begins after a delay.
func (c *Core) suspend(p *group, kind string, delay time.Duration, scope func(*suspension)) {
	refusal, avoided := p.avoided[kind]
	if !avoided { // the pool has been set since
		return
	}

	s := p.suspended(c.now, kind)
	if last := p.Suspensions[kind]; s.Wait == 0 && c.now.Sub(last.Until) < longestWait {
		s.Wait = min(2*last.Wait, longestWait)
	}
	s.Wait = max(s.Wait, firstWait)
	if until := c.now.Add(delay + s.Wait); until.After(s.Until) {
		s.Until = until
	}
	s.Error = clip(cmp.Or(refusal.said, refusal.why), maxText)
	scope(&s)

	if p.Suspensions == nil {
		p.Suspensions = map[string]suspension{}
	}
	p.Suspensions[kind] = s
	c.saveState(p)
}

// given counts the machines of a type that the provider has confirmed, and that are not being deleted.
func (p *group) given(kind string) (n int) {
	for _, m := range p.machines {
		if m.Type == kind && !m.unconfirmed() && m.Phase != deleting {
			n++
		}
	}
	return n
}

// jointOrders returns the machines of the open joint orders, by record.Added.
func (c *Core) jointOrders() map[string][]*machine {
	orders := map[string][]*machine{}
	for _, p := range c.pools {
		for _, m := range p.machines {
			if m.Order.Size > 0 && m.stays() {
				orders[m.Added] = append(orders[m.Added], m)
			}
		}
	}
	return orders
}

// followRenumbered passes an open order on to a demand that has come back under another number. A launcher
// that restarts with the leader asks for "train#6" again as "train#1".
func (c *Core) followRenumbered() {
	orphans := c.jointOrders()
	if len(orphans) == 0 {
		return
	}

	heirs := map[string]string{} // the reasons of demands without an order; looked up
	for d := range c.survey.Demands {
		reason := reasonFor(&c.survey.Demands[d])
		if orphans[reason] == nil {
			heirs[withoutNumber(reason)] = reason
		}
		delete(orphans, reason)
	}

	for _, reason := range slices.Sorted(maps.Keys(orphans)) {
		if heir, ok := heirs[withoutNumber(reason)]; ok {
			for _, m := range orphans[reason] {
				m.Added = heir
				c.saveMachine(m)
			}
		}
	}
}

// demandName returns a demand's ID without the serial number that a launcher gives it.
func demandName(id offer.DemandID) string {
	return cmp.Or(string(demandid.Task(id)), string(id))
}

// withoutNumber removes the serial number from the demand's ID that is quoted first in text.
func withoutNumber(text string) string {
	before, _, _ := strings.Cut(text, `"`)
	quoted, err := strconv.QuotedPrefix(text[len(before):])
	if err != nil {
		return text
	}
	id := offer.DemandID(quoted[1 : len(quoted)-1]) // quoting changes neither '#' nor the number
	return before + `"` + demandName(id) + `"` + text[len(before)+len(quoted):]
}

func (c *Core) setOrder(machines []*machine, o jointOrder) {
	for _, m := range machines {
		if m.Order != o {
			m.Order = o
			c.saveMachine(m)
		}
	}
}

// refuse notes that the provider has not made a machine, and avoids its type.
func (c *Core) refuse(p *group, m *machine, why, said string) {
	p.avoided[m.Type] = avoidance{c.now.Add(avoidFor), why, said, m.Added}
	if m.Created.Sub(p.swapped) < firstWait {
		c.suspend(p, m.Type, 0, func(s *suspension) { s.Swaps = true })
	}
	if o := m.Order; o.Size > 0 {
		o.Incomplete = true
		o.Deadline = cmp.Or(o.Deadline, c.now.Add(min(max(p.bootTimeout(), shortestRetry), longestRetry)))
		c.setOrder(c.jointOrders()[m.Added], o)
		p.refused = append(p.refused, m)
	}
}

// settleOrders closes the joint orders that are complete or overdue. The suspension begins as soon as an
// order has got only some of its machines, so cancelling the demand does not evade it. It returns the
// record.Added of the orders that it has given up.
func (c *Core) settleOrders() (failed []string) {
	orders := c.jointOrders()
	answered := func(machines []*machine) bool { return !slices.ContainsFunc(machines, (*machine).unconfirmed) }

	for _, p := range c.pools {
		var undecided []*machine
		for _, m := range p.refused {
			if others := orders[m.Added]; !answered(others) {
				undecided = append(undecided, m)
			} else if len(others) > 0 {
				c.suspend(p, m.Type, max(0, m.Order.Deadline.Sub(c.now)), func(s *suspension) {
					s.Size = min(cmp.Or(s.Size, m.Order.Size), m.Order.Size)
					s.Given = p.given(m.Type)
				})
			}
		}
		p.refused = undecided
	}

	for _, reason := range slices.Sorted(maps.Keys(orders)) {
		machines := orders[reason]
		o := machines[0].Order
		left := o.Deadline.Sub(c.now)
		retried := o.Incomplete && left > 0 && left <= longestRetry
		if retried || !answered(machines) {
			continue
		}

		if o.Incomplete {
			failed = append(failed, reason)
		}
		for _, m := range machines {
			m.leftOver = o.Incomplete
			p := c.pool(m.Pool)
			if s, ok := p.Suspensions[m.Type]; ok && !o.Incomplete && s.Size <= o.Size {
				delete(p.Suspensions, m.Type)
				c.saveState(p)
			}
		}
		c.setOrder(machines, jointOrder{})
	}
	return failed
}

// buy makes the records of an order's machines. They join the open order of their demand.
func (c *Core) buy(o order, open []*machine) {
	var joint jointOrder
	if len(open) > 0 {
		joint = open[0].Order
		joint.Incomplete = false
		c.setOrder(open, joint)
	} else if len(o.options) > 1 {
		joint.Size = o.size
	}
	for _, option := range o.options {
		c.create(option.p, option.Type, record{Added: o.reason, Order: joint, Bounded: o.bounded})
	}
}

// keepForRetries keeps the machines of the open orders whose demands still wait, and the older idle
// machines that those orders count on.
func (s *search) keepForRetries() {
	for d := 0; d < len(s.demands) && len(s.open) > 0; d++ {
		ordered := s.open[s.reason(d)]
		if len(ordered) == 0 {
			continue
		}
		kept := slices.Clip(ordered)
		for _, i := range s.idle {
			if m := s.owners[i]; m.Order.Size == 0 && len(kept) < ordered[0].Order.Size && s.trial.Holds(d, i) {
				kept = append(kept, m)
			}
		}
		for _, m := range kept {
			m.wantedFor = fmt.Sprintf("%.64q", s.demands[d].ID)
		}
	}
}

// allows reports whether the limits and suspensions allow an order for a demand, and notes why not.
func (s *search) allows(d int, o order) bool {
	// A single machine either completes the demand, or is refused and costs nothing.
	mayBeWasted := len(o.options) > 1 && len(s.open[s.reason(d)]) == 0
	counts := map[*option]int{} // looked up
	for _, kind := range o.options {
		counts[kind]++
		bar := kind.p.suspended(s.c.now, kind.Name)
		tooLarge := bar.Size > 0 && o.size >= bar.Size && kind.p.given(kind.Name)+counts[kind] > bar.Given
		if tooLarge && mayBeWasted {
			s.limits[d] = "pool " + kind.p.def.Name + " got too few machines of type " + kind.Name + ", and orders them again at " +
				bar.Until.UTC().Format("15:04 MST")
			s.refusedBy[d] = kind
			return false
		}
	}

	why := refusalOf(o.options)
	if why != "" {
		s.limits[d] = why
	}
	if why != "" && s.demands[d].Gang {
		s.limits[d] += ", and a gang gets all its machines or none"
	}
	return why == ""
}
