package launchercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/slavefield"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// maxPreferred bounds the hosts that are listed only to spread a set, and not to limit it.
const maxPreferred = 256

// expressible reports whether the master can plan for a demand. If not, its units use plain offers.
func (d *demand) expressible() bool {
	u := d.head
	var limitedBy map[string]*set // by field
	for _, m := range u.members {
		k := m.class
		if m.boundToVolumes() || k.exact && !k.want.Revocable().Empty() {
			return false
		}
		if !u.group || !k.limited {
			continue
		}
		for _, r := range k.rules {
			if !r.dependsOnSet() {
				continue
			}
			// A grant is checked too, since it may not keep to Colocate.
			if (r.Op == core.GroupBy || r.Op == core.Cluster) && (d.inexact || !u.allowsTopology(k.set, r)) {
				return false
			}
			// The master counts all units of a demand together.
			if other := limitedBy[r.Field]; other != nil && other != k.set {
				return false
			}
			if limitedBy == nil {
				limitedBy = map[string]*set{}
			}
			limitedBy[r.Field] = k.set
		}
	}
	return true
}

// allowsTopology reports whether a demand can say exactly what GROUP_BY, or CLUSTER without a value,
// asks of a group: the group must be the whole set, and GROUP_BY must divide it evenly.
func (u *unit) allowsTopology(s *set, r *rule) bool {
	if s.members != len(u.members) || r.Op == core.GroupBy && (r.number == 0 || s.members%r.number != 0 && s.members > r.number) {
		return false
	}
	return !slices.ContainsFunc(u.members, func(m *member) bool {
		return m.class.set != s || !slices.ContainsFunc(m.class.rules, func(o *rule) bool { return o.Constraint == r.Constraint })
	})
}

// describeDemand returns a demand as the master gets it.
func (c *Core) describeDemand(d *demand) offer.Demand {
	u := d.head
	out := offer.Demand{ID: d.id, Role: u.role, Gang: u.group, Priority: u.priority, MaxDuration: u.maxDuration(),
		Age: min(max(c.now.Sub(d.since), 0), offer.MaxDemandTime)}
	out.KillGrace, out.Endless = u.killGrace(), !slices.ContainsFunc(u.members, func(m *member) bool { return !m.task.Task.Endless })
	if out.Endless {
		out.Service = u.first.task.Task.Budget.Name
	}
	out.Preempt, out.Reserves = u.mayPreempt(), u.reserves()
	out.Borrow = u.mayBorrow()
	out.Patient = !u.group && u.first.task.Patient
	k, avoid := u.first.class, c.avoidList(u)
	if k.policy == core.Spread {
		out.Placement = offer.PlaceSpread
	}
	if !u.group {
		x := k.demandUnit(d.count, avoid)
		k.preferOtherHosts(&x)
		c.preferWorkingSlaves(u, &x)
		out.Units = []offer.Unit{x}
		return out
	}
	if d.shapes == nil {
		d.shapes = byShape(u.members)
	}
	for _, members := range d.shapes {
		x := members[0].class.demandUnit(len(members), avoid)
		x.Count = len(members) // with Colocate, the first member does not choose for the others
		out.Units = append(out.Units, x)
	}
	for _, r := range k.rules {
		if k.limited && r.Op == core.Cluster && r.dependsOnSet() {
			of, attribute := slavefield.Subject(r.Field)
			out.Colocate = append(out.Colocate, offer.Topology{Of: of, Attribute: attribute})
		}
	}
	return out
}

// maxDuration is the longest MaxCompletion of the members, or zero if one has none.
func (u *unit) maxDuration() (longest time.Duration) {
	for _, m := range u.members {
		d := m.task.Task.MaxCompletion
		if d == 0 || d > offer.MaxDemandTime {
			return 0
		}
		longest = max(longest, d)
	}
	return longest
}

// killGrace is the longest kill grace of the members, or zero if none is above the default.
func (u *unit) killGrace() (longest time.Duration) {
	for _, m := range u.members {
		if grace := m.task.Task.Kill.Grace; grace > offer.DefaultKillGrace {
			longest = max(longest, min(grace, offer.MaxDemandTime))
		}
	}
	return longest
}

func byShape(members []*member) (shapes [][]*member) {
	index := map[string]int{}
	for _, m := range members {
		i, known := index[m.class.shape]
		if !known {
			i, index[m.class.shape] = len(shapes), len(shapes)
			shapes = append(shapes, nil)
		}
		shapes[i] = append(shapes[i], m)
	}
	return shapes
}

// demandUnit describes count tasks of the class. Every grant is checked against the rules again, so
// a rule without an exact counterpart is described by a weaker one.
func (k *class) demandUnit(count int, avoid []offer.SlaveID) offer.Unit {
	x := offer.Unit{Resources: k.want, Ports: k.ports, Count: count, Roles: k.accepted, Avoid: avoid, Function: k.function,
		Needs: k.needs, Private: k.requires(offer.AbilityPrivate), Slave: k.slave}
	if k.resident {
		x.Roles = []string{resource.AnyRole}
	}
	for _, r := range k.rules {
		of, attribute := slavefield.Subject(r.Field)
		require := func(op offer.ConstraintOp, value string) {
			x.Constraints = append(x.Constraints, offer.Constraint{Of: of, Attribute: attribute, Op: op, Value: value})
		}
		switch {
		case !r.dependsOnSet():
			x.Constraints = append(x.Constraints, r.forMaster())
		case !k.limited: // a set of one
			require(offer.Exists, "")
		case r.Op != core.Cluster:
			t := k.set.tallyFor(r.Field, r.Op)
			limit := offer.Spread{Of: of, Attribute: attribute, Max: r.limit(t, k.set.grouped()), Taken: t.taken()}
			if i := slices.IndexFunc(x.Spread, func(s offer.Spread) bool { return s.Of == of && s.Attribute == attribute }); i >= 0 {
				x.Spread[i] = mergeSpreads(x.Spread[i], limit)
			} else {
				x.Spread = append(x.Spread, limit)
			}
		default: // the first task chooses the value for the others
			taken := k.set.tallyFor(r.Field, r.Op).taken()
			if len(taken) == 0 {
				x.Count = 1
			}
			if len(taken) == 1 && len(taken[0].Value) <= offer.MaxConstraintBytes {
				require(offer.Equals, taken[0].Value)
			} else {
				require(offer.Exists, "")
			}
		}
	}
	for _, r := range k.preferences {
		x.Preferences = append(x.Preferences, r.forMaster())
	}
	return x
}

// forMaster translates a rule that does not depend on the set.
func (r *rule) forMaster() offer.Constraint {
	c := offer.Constraint{Op: offer.Equals, Value: r.Value}
	c.Of, c.Attribute = slavefield.Subject(r.Field)
	switch r.Op {
	case core.Like:
		c.Op = offer.Matches
	case core.Unlike:
		c.Op = offer.NotMatches
	}
	return c
}

// preferOtherHosts tells the master where the set runs already, for the Spread policy.
func (k *class) preferOtherHosts(x *offer.Unit) {
	if k.policy != core.Spread || len(k.set.placed) == 0 || len(k.set.slaves.list) > maxPreferred || len(x.Spread) == offer.MaxSpreads ||
		slices.ContainsFunc(x.Spread, func(s offer.Spread) bool { return s.Of == offer.OfHostname }) {
		return
	}
	x.Spread = append(x.Spread, offer.Spread{Of: offer.OfHostname, Taken: k.set.tallyFor(core.FieldHostname, 0).taken()})
}

// limit is how many tasks of a set of size n may share a value, as things stand. The limit of
// GROUP_BY moves as tasks are placed, and the demand is declared again each time.
func (r *rule) limit(t *tally, n int) int {
	switch {
	case r.Op == core.Unique:
		return 1
	case r.Op == core.MaxPer:
		return r.number
	case r.number == 0:
		return t.least() + 1
	}
	each, rest := r.share(t, n)
	if each == 0 || t.above(each) < rest {
		return each + 1
	}
	return each
}

// mergeSpreads returns a limit that leaves each value the lesser room of two limits on one field. Their
// counts differ while only one of the rules ignores a task.
func mergeSpreads(a, b offer.Spread) offer.Spread {
	merged := a
	merged.Max = min(a.Max, b.Max)

	var used tally
	for _, s := range []offer.Spread{a, b} {
		for _, taken := range s.Taken {
			room := s.Max - taken.Count
			i := used.at(taken.Value)
			used.list[i].n = max(used.list[i].n, merged.Max-room)
		}
	}
	merged.Taken = used.taken()
	return merged
}

func (t *tally) taken() (out []offer.SpreadCount) {
	for _, x := range t.list {
		if x.n > 0 {
			out = append(out, offer.SpreadCount{Value: x.name, Count: x.n})
		}
	}
	return out
}
