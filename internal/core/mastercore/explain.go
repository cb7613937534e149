package mastercore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/registry"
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

// String returns the findings and the notes, one on each line.
func (w Why) String() string {
	text := w.Explanation.String()
	for _, note := range w.Notes {
		text += note + "\n"
	}
	return text
}

// An explainer is an allocator that implements Explain.
type explainer interface {
	Explain(now time.Time, framework offer.FrameworkID, role string, slave offer.SlaveID) (allocator.Explanation, error)
}

// Explain reports why a framework gets no offers. An empty role or slave means all. Times are
// relative to now, or to the last Step if that is later. It must be called on Step's goroutine,
// changes nothing, and costs what the allocator's Explain costs.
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
	if bad := c.checkExplainable(on); bad != nil {
		return Why{}, bad
	}
	e, err := a.Explain(now, id, role, on)
	if err != nil { // the allocator has not seen it in this reign
		return Why{}, offer.Refuse(offer.ReasonFrameworkUnknown, "framework "+string(id)+": has not subscribed to this leader yet")
	}
	why := Why{Explanation: e}
	for _, held := range f.held {
		if role == "" || role == held {
			if !slices.Contains(f.suppressed, held) { // suppressed by the quota hold, not by the framework
				why.Findings = slices.DeleteFunc(why.Findings, func(g allocator.Finding) bool {
					return g.Cause == allocator.SuppressedRole && g.Role == held
				})
			}
			why.Notes = append(why.Notes, fmt.Sprintf("%s in %s: has a quota, and waits until enough slaves are back after the election: %d of %d are",
				id, held, c.counts.atStart-c.counts.recovering, c.counts.atStart))
		}
	}
	if f.onHold && f.conn != 0 { // it is inactive in the allocator only for that reason
		why.Findings = nil
		why.Notes = append(why.Notes, refusalOnHold(string(id)).Message)
	}
	why.Notes = append(why.Notes, c.demandNotes(id, role)...)
	if c.hasDemands(id, "") {
		why.Findings = slices.DeleteFunc(why.Findings, func(g allocator.Finding) bool {
			// In a role with demands, findings about plain offers are irrelevant.
			return plainOnly(g.Cause) && c.hasDemands(id, g.Role)
		})
	}
	if offers := c.offersTo(f, role, on); len(offers) > 0 {
		why.Notes = append(why.Notes, fmt.Sprintf("%s: has outstanding offers: %s", id, joinIDs(offers)))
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

// checkExplainable returns why a slave takes no part in allocation, or nil if it does.
func (c *Core) checkExplainable(id offer.SlaveID) *offer.Refusal {
	if id == "" {
		return nil
	}
	n, known := registry.SlaveNumber(id)
	if !known || n > uint64(c.maxSlave) {
		n = 0 // no slave has this number
	}
	switch s := c.slaves.get(uint32(n)); {
	case s.state == slaveGone || c.prunedGone.has(uint32(n)):
		return offer.Refuse(offer.ReasonSlaveGone, "slave "+string(id)+": is gone")
	case s.state == slaveAbsent:
		return offer.Refuse(offer.ReasonUnknownID, "slave "+short(string(id))+": is not known")
	case s.state == slaveUnreachable:
		return offer.Refuse(offer.ReasonSlaveDisconnected, "slave "+string(id)+": is unreachable, and its resources are not offered until it re-registers")
	case !s.allocated:
		return offer.Refuse(offer.ReasonSlaveDisconnected, "slave "+string(id)+": has not re-registered with this leader yet")
	}
	return nil
}

// offersTo returns the IDs of a framework's outstanding offers in a role on a slave. An empty role
// or slave means all.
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

// joinIDs joins up to maxOfferNotes IDs, and counts the rest.
func joinIDs[T ~string](ids []T) string {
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
