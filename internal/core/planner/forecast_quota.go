package planner

import (
	"slices"

	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// quotaCopy is the part of a Forecast that says what quotas leave. Its maps are only looked up.
type quotaCopy struct {
	names      []string // of the scalars that have a quota
	guaranteed []string // the roles that have a guarantee
	accounts   map[accountKey]*account
	// headrooms stands in for the guarantees under an allocator that is no balancer.
	headrooms  map[accountKey]resource.Scalar
	reservable map[accountKey]resource.Scalar
	// uncovered is how far the guarantees exceed all that is unreserved.
	uncovered resource.Quantities
}

// ledger returns a role's view of the trial's accounts. The forecast has copied all that it reads.
func (t *Trial) ledger(role string) *ledger {
	return &ledger{view: t.p.view, role: role, levels: levelsOf(role), names: t.from.quotas.names, accounts: t.accounts}
}

// A bound is what the guarantees of other roles leave a demand of one scalar. Unlike a limit, it grows
// with the cluster.
type bound struct {
	name  string
	own   resource.Scalar // kept for the demand's role
	slack resource.Scalar // beyond all guarantees; may be negative
}

// bounds returns a demand's headroom, and what it may reserve.
func (t *Trial) bounds(d *demand) (list []bound) {
	q, role := &t.from.quotas, d.client.Role
	if len(q.guaranteed) == 0 {
		return nil
	}

	l := t.ledger(role)
	for _, name := range d.scalarNames() {
		if !slices.Contains(q.names, name) {
			continue
		}
		key := accountKey{role, name}
		if headroom, bounded := q.headrooms[key]; bounded || l.keptForOthers(wholeCluster, name) > 0 {
			list = append(list, bound{name, l.keptForOwn(name), headroom + l.account(wholeCluster, name).slack() + t.grown(name)})
		}
		if most, bounded := q.reservable[key]; bounded && d.reserves {
			b := bound{name: name, slack: most + t.grown(name) - t.reserved.Get(name)}
			if uncovered := q.uncovered.Get(name); uncovered > 0 { // so all of most is its own
				b.own = max(0, most-t.reserved.Get(name))
				b.slack -= b.own + uncovered
			}
			list = append(list, b)
		}
	}
	return list
}

// grown returns how much larger the trial's cluster is than the real one.
func (t *Trial) grown(name string) resource.Scalar { return t.added.Get(name) - t.withdrawn.Get(name) }

// rooms returns what limits and some bounds leave a demand.
func (t *Trial) rooms(d *demand, bounds []bound) (rooms []room) {
	for _, name := range t.from.quotas.names {
		r := room{name, allocator.Room{Headroom: allocator.Unlimited}}
		_, r.Limit = t.ledger(d.client.Role).tightestLimit(name, nil)
		for _, b := range bounds {
			if b.name == name {
				r.Headroom = min(r.Headroom, b.own+max(0, b.slack))
			}
		}
		rooms = append(rooms, r)
	}
	return rooms
}

func (t *Trial) charge(d *demand, r resource.Resources) {
	if len(t.accounts) == 0 {
		return
	}
	l := t.ledger(d.client.Role)
	l.post(l.role, r, starts)
	t.changes.onRollBack(func() { l.post(l.role, r, ends) })
	if d.reserves {
		assume(&t.changes, &t.reserved, t.reserved.Add(chargeOf(r)))
	}
}

// OverQuota reports whether a quota limit leaves no room for a demand's gang or next unit.
func (t *Trial) OverQuota(demand int) bool {
	d := t.demands[demand]
	return len(lackIn(t.rooms(d, nil), d.next()).limit) > 0
}

// Bounded reports whether the guarantees of other roles bound what a demand may take.
func (t *Trial) Bounded(demand int) bool { return len(t.bounds(t.demands[demand])) > 0 }

// SameBounds reports whether guarantees bound two demands alike.
func (t *Trial) SameBounds(demand, other int) bool {
	a, b := t.demands[demand], t.demands[other]
	return a.client.Role == b.client.Role && slices.Equal(t.bounds(a), t.bounds(b))
}

// Shortfall returns how much the cluster must grow before the guarantees of other roles leave room for a
// demand's gang or next unit. owed is true if those guarantees would take the first of it.
func (t *Trial) Shortfall(demand int) (lack resource.Quantities, owed bool) {
	d := t.demands[demand]
	for _, b := range t.bounds(d) {
		beyondOwn := d.next().Get(b.name) - b.own
		if more := beyondOwn - b.slack - lack.Get(b.name); beyondOwn > 0 && more > 0 {
			lack = lack.Add(resource.Quantities{{Name: b.name, Amount: more}})
			owed = owed || b.slack < 0
		}
	}
	return lack, owed
}

// Lender returns the role with the largest unlent guarantee in a demand's way, or "" if none is known.
func (t *Trial) Lender(demand int) (role string) {
	lack, _ := t.Shortfall(demand)
	var most resource.Scalar
	for _, q := range lack {
		for _, other := range t.from.quotas.guaranteed {
			if unmet := t.accounts[accountKey{other, q.Name}].unmet; unmet > most && !within(t.demands[demand].client.Role, other) {
				role, most = other, unmet
			}
		}
	}
	return role
}

// ReliesOn reports whether guarantees would bar a placed demand if the cluster were smaller by size.
func (t *Trial) ReliesOn(demand int, size resource.Quantities) bool {
	return slices.ContainsFunc(t.bounds(t.demands[demand]), func(b bound) bool { return b.slack >= 0 && b.slack < size.Get(b.name) })
}

// Guaranteed reports whether unlent guarantees need some of size, which is free.
func (t *Trial) Guaranteed(size resource.Quantities) bool {
	return slices.ContainsFunc(size, func(q resource.Quantity) bool {
		a := t.accounts[accountKey{wholeCluster, q.Name}]
		return a != nil && a.unmetBelow > 0 && a.slack()+t.grown(q.Name) < q.Amount
	})
}

// Withdraw takes an unused slave's size off what is free for guarantees.
func (t *Trial) Withdraw(size resource.Quantities) {
	assume(&t.changes, &t.withdrawn, t.withdrawn.Add(size))
}

// Unreserved returns what a slave adds to the room for guarantees, if used is taken of its resources.
func Unreserved(all, used resource.Resources) resource.Quantities { return chargeOf(minus(all, used)) }
