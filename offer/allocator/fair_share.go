package allocator

// contenders sums the children of a role that compete for its share.
type contenders struct {
	weights int64
	past    uint64
}

// cachedContenders spares a pass over all roles for each role that the planner asks about.
type cachedContenders struct {
	contenders
	valid bool
	epoch uint64 // Hierarchical.epoch, which changes with past use and the cluster's size
}

// forgetContenders must be called when a role's holdings, queue or weight change.
func (r *role) forgetContenders() {
	for ; r != nil; r = r.parent {
		r.contenders.valid = false
	}
}

func (r *role) contends(takers bool) bool {
	waits := r.queue != nil && r.queue.waiting > 0
	return waits || !r.held.zero() || takers && r.enabled > 0
}

func (a *Hierarchical) sumContenders(p *role, takers bool) (sum contenders) {
	for _, r := range a.roles {
		if r != nil && r.parent == p && r.contends(takers) {
			sum.weights += r.weight
			sum.past += a.pastShare(r, false)
		}
	}
	waits := p.queue != nil && p.queue.clients.n > 0
	if waits || !p.direct.zero() || takers && p.clients.n > 0 {
		sum.weights += defaultWeight
		sum.past += a.pastShare(p, true)
	}
	return sum
}

// contendersOf is sumContenders, cached unless takers count.
func (a *Hierarchical) contendersOf(p *role, takers bool) contenders {
	if takers && a.enabledClients > 0 {
		return a.sumContenders(p, true)
	}
	if !a.knowsContenders(p) {
		p.contenders = cachedContenders{a.sumContenders(p, false), true, a.epoch}
	}
	return p.contenders.contenders
}

func (a *Hierarchical) knowsContenders(p *role) bool {
	return p.contenders.valid && p.contenders.epoch == a.epoch
}

// fairShare divides the cluster by weight among the roles that hold something or wait, and
// optionally those that take plain offers. Past use counts as a part of a role's share.
func (a *Hierarchical) fairShare(r *role, takers bool) float64 {
	if r == a.root {
		return 1
	}
	own := a.pastShare(r, false)
	all := a.contendersOf(r.parent, takers)
	if !r.contends(takers) {
		all.weights += r.weight
		all.past += own
	}
	whole := a.fairShare(r.parent, takers)
	share := float64((whole+float64(all.past)/(1<<shareBits))*(float64(r.weight)/float64(all.weights))) - float64(own)/(1<<shareBits)
	return min(max(share, 0), whole)
}
