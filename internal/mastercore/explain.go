package mastercore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// maxOfferNotes bounds the outstanding offers that a Why names.
const maxOfferNotes = 5

// A Why is the allocator's Explanation and, in sentences, what only the core knows.
type Why struct {
	allocator.Explanation
	Notes []string
}

// String says all of it, one line for each cause.
func (w Why) String() string {
	text := w.Explanation.String()
	for _, note := range w.Notes {
		text += note + "\n"
	}
	return text
}

// explainer is an allocator that can say why.
type explainer interface {
	Explain(now time.Time, framework offer.FrameworkID, role string, slave offer.SlaveID) (allocator.Explanation, error)
}

// Explain says why a framework is offered nothing: in a role, or in all of its roles if that is empty, and on a slave, or on all slaves if that
// is empty; as of now, or of the last Step if that is later. It is called where Step is called, but it is no event: it changes nothing. What it
// costs is bounded as the allocator says.
func (c *Core) Explain(now time.Time, id offer.FrameworkID, role string, on offer.SlaveID) (Why, *offer.Refusal) {
	if now.Before(c.now) {
		now = c.now
	}
	a, ok := c.cfg.Allocator.(explainer)
	if !ok {
		return Why{}, offer.Refuse(offer.ReasonUnsupported, "this allocator does not support explain")
	}
	n, known := registry.FrameworkNumber(id)
	var f *framework
	if known && n <= uint64(c.maxFramework) {
		f = c.frameworks.get(uint32(n))
	}
	if f == nil || f.state != frameworkLive {
		return Why{}, offer.Refuse(offer.ReasonFrameworkUnknown, "framework "+short(string(id))+": is not known, or was removed")
	}
	if bad := c.explainable(on); bad != nil {
		return Why{}, bad
	}
	e, err := a.Explain(now, id, role, on)
	if err != nil { // it has not been here in this reign, and nothing of it has
		return Why{}, offer.Refuse(offer.ReasonFrameworkUnknown, "framework "+string(id)+": has not subscribed to this leader yet")
	}
	why := Why{Explanation: e}
	for _, held := range f.held {
		if role == "" || role == held {
			if !slices.Contains(f.suppressed, held) { // it is the core that has suppressed it
				why.Findings = slices.DeleteFunc(why.Findings, func(g allocator.Finding) bool {
					return g.Cause == allocator.SuppressedRole && g.Role == held
				})
			}
			why.Notes = append(why.Notes, fmt.Sprintf("%s in %s: has a quota, and waits until enough slaves are back after the election: %d of %d are",
				id, held, c.counts.atStart-c.counts.recovering, c.counts.atStart))
		}
	}
	why.Notes = append(why.Notes, c.demandNotes(id, role)...)
	if o := c.planner.owners[id]; o != nil && len(o.list) > 0 {
		why.Findings = slices.DeleteFunc(why.Findings, func(g allocator.Finding) bool {
			// In a role with demands, what concerns plain offers alone is beside the point.
			return plainOnly(g.Cause) && slices.ContainsFunc(o.list, func(d *demand) bool { return g.Role == "" || d.client.Role == g.Role })
		})
	}
	if pl := c.planner.main; pl != nil && pl.demand.client.Framework != id {
		why.Notes = append(why.Notes, fmt.Sprintf("%s kept for demand %s of %s, and only the resources that the demand does not need are offered there",
			plural(len(pl.slots), "slave"), short(string(pl.demand.id)), pl.demand.client.Framework))
	}
	if offers := c.offersTo(f, role, on); len(offers) > 0 {
		why.Notes = append(why.Notes, fmt.Sprintf("%s: has outstanding offers: %s", id, listed(offers)))
	}
	return why, nil
}

func plainOnly(cause allocator.Cause) bool {
	switch cause {
	case allocator.SuppressedRole, allocator.Filtered, allocator.BelowMinimum, allocator.NotNeeded, allocator.OthersTurn, allocator.Holding, allocator.NextRun:
		return true
	}
	return false
}

// reclaimNote says what a demand would preempt if its role reclaimed its guarantee, and is empty if
// that would not start it.
func (c *Core) reclaimNote(d *demand) string {
	p := &c.planner
	if _, mode := c.reclaimer(d.client.Role); mode != offer.PreemptNone || d.waiting == 0 || d.parked || len(p.dirty) > 0 {
		return ""
	}
	defer func(cursor uint32, work int) { p.cursor, p.work = cursor, work }(p.cursor, p.work) // Explain changes nothing
	for _, role := range lineage(d.client.Role) {
		h := c.newSearch(d, role, claimGuarantee).run()
		if h == nil || len(h.victims) == 0 {
			continue
		}
		var names []string
		for _, slot := range h.victims {
			t := c.tasks.records.get(slot)
			names = append(names, short(string(t.id()))+" of "+string(c.frameworks.get(t.framework).info.ID))
		}
		return fmt.Sprintf("role %s is below its guarantee and does not preempt: `meros quota %s --preempt` would start demand %s by killing %s",
			role, role, short(string(d.id)), listed(names))
	}
	return ""
}

// demandNotes explains the first demands of a framework, in a role or in all.
func (c *Core) demandNotes(id offer.FrameworkID, role string) (notes []string) {
	const most = 10
	o := c.planner.owners[id]
	if o == nil {
		return nil
	}
	list := slices.DeleteFunc(slices.Clone(o.list), func(d *demand) bool { return role != "" && d.client.Role != role })
	slices.SortFunc(list, compareDemands)
	for _, d := range list[:min(len(list), most)] {
		q, _ := c.planner.shown.Get(d.number)
		notes = append(notes, fmt.Sprintf("%s in %s: demand %s %s", id, q.Role, short(string(d.id)), q.Message))
	}
	if len(list) > 0 {
		if note := c.reclaimNote(list[0]); note != "" {
			notes = append(notes, note)
		}
	}
	if len(list) > most {
		notes = append(notes, fmt.Sprintf("%s: has %d more demands", id, len(list)-most))
	}
	return notes
}

// explainable refuses a slave that takes no part in anything, and says why.
func (c *Core) explainable(id offer.SlaveID) *offer.Refusal {
	if id == "" {
		return nil
	}
	n, known := registry.SlaveNumber(id)
	var s *slave
	if known && n <= uint64(c.maxSlave) {
		s = c.slaves.get(uint32(n))
	}
	switch {
	case s == nil || s.state == slaveAbsent:
		return offer.Refuse(offer.ReasonUnknownID, "slave "+short(string(id))+": is not known")
	case s.state == slaveGone:
		return offer.Refuse(offer.ReasonSlaveGone, "slave "+string(id)+": is gone")
	case s.state == slaveUnreachable:
		return offer.Refuse(offer.ReasonSlaveDisconnected, "slave "+string(id)+": is unreachable, and its resources are not offered until it re-registers")
	case !s.allocated:
		return offer.Refuse(offer.ReasonSlaveDisconnected, "slave "+string(id)+": has not re-registered with this leader yet")
	}
	return nil
}

// offersTo returns the ids of the outstanding offers of a framework, in a role and of a slave or of all.
func (c *Core) offersTo(f *framework, role string, slave offer.SlaveID) (ids []offer.OfferID) {
	for _, n := range f.offers {
		o, ok := c.offers.Get(n)
		if ok && (role == "" || o.role == role) && (slave == "" || c.slaves.get(o.slave).info.ID == slave) {
			ids = append(ids, o.id)
		}
	}
	slices.Sort(ids)
	return ids
}

// listed names the first of some ids, and counts the others.
func listed[T ~string](ids []T) string {
	text := ""
	for i, id := range ids {
		switch {
		case i == maxOfferNotes:
			return fmt.Sprintf("%s and %d more", text, len(ids)-i)
		case i > 0:
			text += ", "
		}
		text += string(id)
	}
	return text
}
