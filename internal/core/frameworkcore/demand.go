package frameworkcore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// demands is the session's copy of the master's soft state, which it sends again after each
// subscription.
type demands struct {
	supported bool // by the master of the current subscription
	byID      map[offer.DemandID]*demand
	bytes     int
	seq       uint64
	budgets   map[string]int // MinRunning by name
}

// A demand is a declared demand, less the units of the grants that were accepted since.
type demand struct {
	offer.Demand
	since time.Time
	seq   uint64 // order of first declaration
	bytes int
}

// changeDemands applies a call of the user's program, and forwards it if the master can take it.
func (c *Core) changeDemands(m *message.Demands) {
	out := &message.Demands{Budgets: m.Budgets}
	for _, id := range m.Withdraw {
		if c.forgetDemand(id) {
			out.Withdraw = append(out.Withdraw, id)
		}
	}
	var declared []*demand
	var refused []offer.DemandStatus
	for i := range m.Declare {
		id := m.Declare[i].ID
		d, why := c.declareDemand(&m.Declare[i])
		if d != nil {
			declared = append(declared, d)
			continue
		}
		// As at the master, a refusal also ends an earlier demand of the same ID.
		if c.forgetDemand(id) {
			out.Withdraw = append(out.Withdraw, id)
			declared = slices.DeleteFunc(declared, func(d *demand) bool { return d.ID == id })
		}
		refused = append(refused, offer.DemandStatus{ID: id, State: offer.DemandRefused, Reason: offer.ReasonLimitReached, Message: why})
	}
	if len(refused) > 0 {
		c.enqueue(delivery{message: &message.DemandStatuses{Statuses: refused}, mustDeliver: true})
	}
	for _, b := range m.Budgets {
		// A zero overrides what the tasks were launched with, so it is kept while there is room.
		if b.MinRunning == 0 && len(c.demands.budgets) >= offer.MaxDemands {
			delete(c.demands.budgets, b.Name)
		} else {
			c.demands.budgets[b.Name] = b.MinRunning
		}
	}
	c.sendDemands(out, declared)
}

// declareDemand stores a demand, or returns the limit that it would exceed.
func (c *Core) declareDemand(in *offer.Demand) (*demand, string) {
	all := &c.demands
	d, size := all.byID[in.ID], offercheck.SizeOfDemand(in)
	total := all.bytes + size
	if d != nil {
		total -= d.bytes
	}
	switch {
	case d == nil && len(all.byID) >= offer.MaxDemands:
		return nil, fmt.Sprintf("the framework has %d demands already (allowed: at most %d)", len(all.byID), offer.MaxDemands)
	case total > offer.MaxAllDemandBytes:
		return nil, fmt.Sprintf("the framework's demands would have %d bytes (allowed: at most %d)", total, offer.MaxAllDemandBytes)
	case d == nil:
		all.seq++
		d = &demand{since: c.now.Add(-in.Age), seq: all.seq}
		all.byID[in.ID] = d
	}
	d.Demand, d.bytes, all.bytes = *in, size, total
	return d, ""
}

func (c *Core) forgetDemand(id offer.DemandID) bool {
	d := c.demands.byID[id]
	if d != nil {
		c.demands.bytes -= d.bytes
		delete(c.demands.byID, id)
	}
	return d != nil
}

// sendDemands sends out with the declared demands at their current age, in as many messages as
// their size needs.
func (c *Core) sendDemands(out *message.Demands, declared []*demand) {
	if !c.subscribed || !c.demands.supported {
		return
	}
	if c.wait.active { // budgets are sent all the same, because they protect running tasks
		declared = nil
	}
	size := 0
	for _, d := range declared {
		if size > 0 && size+d.bytes > c.cfg.PartBytes {
			c.send(out)
			out, size = &message.Demands{}, 0
		}
		aged := d.Demand
		aged.Age = min(max(c.now.Sub(d.since), 0), offer.MaxDemandTime)
		out.Declare = append(out.Declare, aged)
		size += d.bytes
	}
	if len(out.Declare)+len(out.Withdraw)+len(out.Budgets) > 0 {
		c.send(out)
	}
}

// resendDemands sends all demands and budgets to a master that has just accepted the subscription.
func (c *Core) resendDemands() {
	out := &message.Demands{}
	for _, name := range slices.Sorted(maps.Keys(c.demands.budgets)) {
		out.Budgets = append(out.Budgets, offer.Budget{Name: name, MinRunning: c.demands.budgets[name]})
	}
	c.sendDemands(out, c.sortedDemands())
}

func (c *Core) sortedDemands() []*demand {
	return slices.SortedFunc(maps.Values(c.demands.byID), func(a, b *demand) int { return cmp.Compare(a.seq, b.seq) })
}

// consumeGrant takes the units of an accepted grant off its demand, as the master does. It
// reports whether that has ended the demand.
func (c *Core) consumeGrant(o openOffer) (ended bool) {
	d := c.demands.byID[o.demand]
	if d == nil {
		return false
	}
	d.Units = slices.Clone(d.Units) // a message that is being sent may share them
	for i := range min(len(d.Units), len(o.units)) {
		d.Units[i].Count = max(d.Units[i].Count-o.units[i], 0)
	}
	return (d.Gang || d.Count() == 0) && c.forgetDemand(d.ID)
}

// handleDemandStatuses delivers the statuses of the demands that still exist.
func (c *Core) handleDemandStatuses(m *message.DemandStatuses) {
	out, refusal := &message.DemandStatuses{}, false
	for _, st := range m.Statuses {
		if c.demands.byID[st.ID] == nil {
			continue
		}
		out.Statuses = append(out.Statuses, st)
		if st.State == offer.DemandRefused {
			c.forgetDemand(st.ID)
			refusal = true
		}
	}
	if len(out.Statuses) > 0 {
		c.enqueue(delivery{message: out, mustDeliver: refusal})
	}
}
