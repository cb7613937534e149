package allocator

import (
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

// offersPartial reports whether Config.OfferShare limits allotments to part of a slave.
func (a *Hierarchical) offersPartial() bool { return a.cfg.OfferShare > 0 && a.cfg.OfferShare < 1000 }

// applyOfferShare returns ceil(n*share/1000).
func (a *Hierarchical) applyOfferShare(n uint64) uint64 {
	share := uint64(a.cfg.OfferShare)
	return n/1000*share + (n%1000*share+999)/1000
}

// tryClientPartial is tryClient for partial offers.
func (a *Hierarchical) tryClientPartial(c *client, strip traits, guaranteed bool) bool {
	x := &a.run
	s, p := x.slave, &x.proposal
	s.splitSensitive = true // the next part differs, in its ports for example, and may pass a filter
	x.visible = a.viewOf(c.role, strip)
	if all := a.countedOf(x.visible); !allocatable(c.min, all) || !allocatable(c.needs, all) {
		return false
	}
	a.computeProposal(a.limitToOfferShare(c), c.role, strip, guaranteed)
	p.ok = false // it is for this client only
	if p.empty || !allocatable(c.min, p.qty) || !allocatable(c.needs, p.qty) {
		return false
	}
	x.offer = p.view
	if p.cut {
		x.offer = a.reduceToQuota(p.view)
	}
	return x.offer != 0 && !(s.refusalCount != s.filters.n && a.isRefused(s, c, x.offer))
}

// limitToOfferShare returns the part of the resources visible to c that fits in one allotment.
func (a *Hierarchical) limitToOfferShare(c *client) resID {
	x := &a.run
	all, total := a.value(x.visible), a.value(x.slave.total)
	out, qty := x.scratch[:0], &x.partQty
	for i := range all {
		e := all[i]
		if !e.Revocable && len(e.Reservations) == 0 {
			e = a.limitEntry(total, e)
		}
		out = append(out, e)
	}
	x.scratch = out
	qty.clear()
	a.addScalars(qty, out, 1)
	if a.countsValues {
		a.addValues(qty, out)
	}
	enough := a.countedOf(x.visible)
	a.raiseToMinimum(out, qty, c.min, all, enough)
	a.raiseToMinimum(out, qty, c.needs, all, enough)
	return a.internScratch(out)
}

// limitEntry returns the part of an unreserved entry that fits in one allotment.
func (a *Hierarchical) limitEntry(total resource.Resources, e resource.Resource) resource.Resource {
	i := slices.IndexFunc(total, func(t resource.Resource) bool { return t.SameKind(e) })
	if i < 0 {
		return e
	}
	switch t := &total[i]; e.Type {
	case resource.RangesType:
		e.Ranges = e.Ranges.Take(a.applyOfferShare(t.Ranges.Count()))
	case resource.SetType:
		n := min(len(e.Set), int(a.applyOfferShare(uint64(len(t.Set)))))
		e.Set = e.Set[:n:n]
	default:
		e.Scalar = min(e.Scalar, wholeGPUs(e.Name, resource.Scalar(a.applyOfferShare(uint64(t.Scalar)))))
	}
	return e
}

// wholeGPUs rounds up: GPUs are not split.
func wholeGPUs(name string, x resource.Scalar) resource.Scalar {
	if name == resource.GPUs || name == resource.GPUShares {
		return (x + 999) / 1000 * 1000
	}
	return x
}

// raiseToMinimum grows out until it contains the first of sets that all can satisfy. It does
// nothing if out already contains a set. out[i] must be part of all[i]; qty and enough are the
// amounts of out and all.
func (a *Hierarchical) raiseToMinimum(out resource.Resources, qty *vec, sets []minSet, all resource.Resources, enough vec) {
	if allocatable(sets, *qty) {
		return
	}
	i := slices.IndexFunc(sets, func(s minSet) bool { return allocatable([]minSet{s}, enough) })
	if i < 0 {
		return
	}
	for _, m := range sets[i] {
		for j := range out {
			e := &out[j]
			lack := m.min - qty.at(m.kind)
			if lack <= 0 || a.kinds.of(e.Name) != m.kind {
				continue
			}
			had := amountOf(e)
			growEntry(e, &all[j], lack)
			qty.add(m.kind, amountOf(e)-had)
		}
	}
}

// growEntry adds lack to e, which is the first part of all, as far as all has it.
func growEntry(e, all *resource.Resource, lack int64) {
	values := (amountOf(e) + lack + 999) / 1000
	switch e.Type {
	case resource.RangesType:
		e.Ranges = all.Ranges.Take(uint64(values))
	case resource.SetType:
		n := min(len(all.Set), int(values))
		e.Set = all.Set[:n:n]
	default:
		e.Scalar += min(wholeGPUs(e.Name, resource.Scalar(lack)), all.Scalar-e.Scalar)
	}
}
