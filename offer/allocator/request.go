package allocator

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// applyRequested handles a Requested event.
func (a *Hierarchical) applyRequested(ev Requested) {
	c := a.findClient(ev.Framework, ev.Role)
	if c == nil || !c.subscribed {
		return
	}
	a.setNeeds(c, ev.Needs)
	a.markClientDirty(c)
}

// setNeeds replaces a client's needs and updates the state derived from them.
func (a *Hierarchical) setNeeds(c *client, needs []resource.Quantities) {
	if had := len(c.needs) > 0; had != (len(needs) > 0) {
		if had {
			a.clientsWithNeeds = slices.DeleteFunc(a.clientsWithNeeds, func(h int32) bool { return h == c.handle })
		} else {
			a.clientsWithNeeds = append(a.clientsWithNeeds, c.handle)
		}
	}
	c.wants = slices.Clone(needs)
	c.needs = a.compileSets(c.wants)
	a.updateRequestedScarce(c)
}

// updateRequestedScarce recomputes which scarce kinds a client has requested.
func (a *Hierarchical) updateRequestedScarce(c *client) {
	c.requestedScarce = 0
	for i, name := range a.scarce {
		has := name == resource.GPUs && c.framework.caps.Has(offer.GPUResources)
		for _, q := range c.wants {
			has = has || q.Get(name) > 0 || name == resource.GPUs && q.Get(resource.GPUShares) > 0
		}
		if has {
			c.requestedScarce |= 1 << i
		}
	}
}

// scarceOf returns the scarce kinds that a slave has any of.
func (a *Hierarchical) scarceOf(total resource.Resources) (set uint64) {
	for i, name := range a.scarce {
		if total.Scalar(name) > 0 || name == resource.GPUs && total.HasGPU() {
			set |= 1 << i
		}
	}
	return set
}

// scarceNames returns Config.Scarce, preceded by GPUs unless Config.GPUsToAll is set.
func scarceNames(cfg *Config) []string {
	var out []string
	if !cfg.GPUsToAll {
		out = append(out, resource.GPUs)
	}
	for _, name := range cfg.Scarce {
		if !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out
}

// compileSets converts a framework's sets to kind numbers. It does not intern unknown names, so
// frameworks cannot exhaust maxKinds; resolveKinds looks them up again later.
func (a *Hierarchical) compileSets(sets []resource.Quantities) []minSet {
	out := make([]minSet, 0, len(sets))
	for _, q := range sets {
		var set minSet
		for i := range q {
			k, ok := a.kinds.index[q[i].Name]
			if !ok {
				k = -1
				a.unresolved = true
			}
			set = append(set, amount{k, int64(q[i].Amount)})
		}
		a.noteValueKinds(set)
		out = append(out, set)
	}
	return out
}

// resolveKinds recompiles the clients' sets if some named unknown kinds and new kinds have
// appeared.
func (a *Hierarchical) resolveKinds() {
	if !a.unresolved || a.resolvedAt == len(a.kinds.names) {
		return
	}
	a.unresolved, a.resolvedAt = false, len(a.kinds.names)
	for _, c := range a.clients {
		if c == nil {
			continue
		}
		c.needs = a.compileSets(c.wants)
		if c.ownMin != nil {
			a.setMin(c, a.compileSets(c.ownMin))
		}
	}
}

// collectNeeds returns the distinct needs of all enabled clients.
func (a *Hierarchical) collectNeeds() []minSet {
	out := a.run.needs[:0]
	for _, h := range a.clientsWithNeeds {
		if c := a.clients[h]; c.enabled {
			out = append(out, c.needs...)
		}
	}
	slices.SortFunc(out, compareSets)
	return slices.CompactFunc(out, func(s, t minSet) bool { return compareSets(s, t) == 0 })
}

func compareSets(s, t minSet) int {
	return slices.CompareFunc(s, t, func(m, n amount) int { return cmp.Or(cmp.Compare(m.kind, n.kind), cmp.Compare(m.min, n.min)) })
}

// meetsNoNeed reports whether the run has needs and the slave's free resources meet none of them.
func (a *Hierarchical) meetsNoNeed(s *slave) bool {
	if len(a.run.needs) == 0 {
		return false
	}
	return !allocatable(a.run.needs, a.countedOf(s.free))
}
