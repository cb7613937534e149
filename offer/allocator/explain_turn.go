package allocator

import (
	"math"

	"github.com/meros-project/meros/offer/resource"
)

// commonAncestor returns the closest role that contains both clients, and its children that lead to
// x and y. If both are in the same role, clients is true and the handles are their own.
func commonAncestor(x, y *client) (r *role, from, to int32, clients bool) {
	r, q := x.role, y.role
	if r == q {
		return r, x.handle, y.handle, true
	}
	from, to = virtualLeaf, virtualLeaf
	for r != q {
		if r.depth >= q.depth {
			from, r = r.handle, r.parent
		} else {
			to, q = q.handle, q.parent
		}
	}
	return r, from, to, false
}

// before reports whether p is tried before q on s, at their current ranks.
func (x *explainer) before(p, q *client, s *slave) bool {
	r, from, to, clients := commonAncestor(p, q)
	if x.a.cfg.Policy == Random {
		f, t := x.drawnTime(r, from, s, clients), x.drawnTime(r, to, s, clients)
		switch {
		case f != t:
			return f < t
		case clients:
			return clientsOf{x.a}.tie(from, to) < 0
		}
		return childrenOf{x.a, r}.tie(from, to) < 0
	}
	if clients {
		return comesBefore(from, to, clientsOf{x.a})
	}
	return comesBefore(from, to, childrenOf{x.a, r})
}

func comesBefore[R ranked](from, to int32, of R) bool {
	f, t := entry{of.rank(from), from, of.seq(from)}, entry{of.rank(to), to, of.seq(to)}
	return compareEntries(&f, &t, of) < 0
}

// drawnTime returns a child's sort key for s under the Random policy.
func (x *explainer) drawnTime(r *role, h int32, s *slave, clients bool) uint64 {
	a := x.a
	draw := func(child uint64) uint64 { return minusLog2(mix64(a.cfg.Seed, a.runs, s.seq, child)) }
	switch {
	case clients:
		return draw(a.clients[h].framework.seq)
	case h == virtualLeaf:
		return draw(hashName(r.name + "/."))
	}
	return mulDiv(draw(hashName(a.roles[h].name)), defaultWeight, uint64(a.roles[h].weight))
}

// findWinner returns the client that would be allotted resources of s before u, or nil. It tests at
// most maxRivals clients. guaranteed reports whether the winner, which may be u, comes first
// because of a guarantee.
func (x *explainer) findWinner(u *subject, s *slave) (first *client, guaranteed bool) {
	a := x.a
	promised := a.guarantees > 0 && !a.root.childrenRequired.zero()
	best, bestFirst := u.c, promised && x.wouldOffer(u, s, true)
	for _, c := range a.clients {
		if c == nil || !c.enabled || c == u.c {
			continue
		}
		ahead := x.before(c, best, s)
		if bestFirst && !ahead || !promised && !ahead {
			continue
		}
		x.rivals++
		if x.rivals > maxRivals {
			break
		}
		rival := x.subject(c)
		switch {
		case promised && x.wouldOffer(rival, s, true):
			best, bestFirst = c, true
		case !bestFirst && ahead && x.wouldOffer(rival, s, false):
			best = c
		}
	}
	if best == u.c {
		return nil, bestFirst
	}
	return best, bestFirst
}

// describeRival compares q's rank with c's and reports what q holds on s.
func (x *explainer) describeRival(c, q *client, s *slave) *Rival {
	a := x.a
	r, from, to, clients := commonAncestor(c, q)
	out := &Rival{Framework: q.framework.id, Role: q.role.name, Level: r.name, Later: !x.before(q, c, s), random: a.cfg.Policy == Random}
	if clients {
		out.Mine, out.Its = string(c.framework.id), string(q.framework.id)
		out.MyShare, out.ItsShare = millionths(a.share(c.held)), millionths(a.share(q.held))
	} else {
		of := childrenOf{a, r}
		out.Mine, out.Its = of.label(from), of.label(to)
		out.MyShare, out.ItsShare = millionths(of.rank(from).key), millionths(of.rank(to).key)
	}
	if out.random {
		out.MyShare, out.ItsShare = 0, 0
	}
	if i := a.holdingIndex(s, q.handle); i >= 0 {
		out.Resources = a.value(a.holding(s, i).resID())
	}
	return out
}

// millionths converts a fixed-point share to millionths, rounding to the nearest.
func millionths(share uint64) int64 {
	half := min(mulDiv(share, 2_000_000, 1<<shareBits), math.MaxInt64)
	return int64(half/2 + half%2)
}

// explainHolder adds a finding for the other client that holds most of the missing kinds on s.
func (x *explainer) explainHolder(u *subject, s *slave, missing []amount) {
	a := x.a
	var most *client
	amount := int64(-1)
	for _, h := range a.lists.words(s.held) {
		c := a.clients[holding(h).client()]
		if c == u.c {
			continue
		}
		sum := int64(0)
		for _, m := range missing {
			sum += x.amounts(a.value(holding(h).resID())).at(m.kind)
		}
		if sum > amount {
			most, amount = c, sum
		}
	}
	if most == nil {
		return
	}
	r := x.describeRival(u.c, most, s)
	change := Change{} // c already comes first for whatever becomes free
	if !r.Later {
		change = x.suggestOvertake(u.c, most, false)
	}
	x.add(u, s, Finding{Cause: OthersTurn, Rival: r, Change: change}, most, -amount)
}

// suggestOvertake returns the change that would put c before q.
func (x *explainer) suggestOvertake(c, q *client, guaranteed bool) Change {
	a := x.a
	r, from, to, clients := commonAncestor(c, q)
	if clients || guaranteed || from == virtualLeaf || a.cfg.Policy == Random {
		return Change{Kind: AwaitTurn}
	}
	its := childrenOf{a, r}.rank(to).key
	n := a.roles[from]
	if its == 0 {
		return Change{Kind: AwaitTurn}
	}
	weight := mulDiv(a.share(n.held), defaultWeight, its)
	if weight >= uint64(MaxWeight) {
		return Change{Kind: AwaitTurn}
	}
	return Change{Kind: RaiseWeight, Role: n.name, From: resource.Scalar(n.weight), To: resource.Scalar(max(int64(weight), n.weight) + 1)}
}
