package planner

import (
	"cmp"
	"slices"
)

// tieReporter is the optional part of an allocator that says which roles have an equal claim.
type tieReporter interface {
	Tied(role, other string) bool
}

// breakTies reorders the roles that share the first place of a pass's list: the role with the smallest
// work leads. With many tenants, most of those that wait hold nothing and so are tied. This applies
// only behind a plan, so that tied roles still take turns at the plan itself.
func (p *Planner) breakTies(list []*demand) {
	alloc, ok := p.alloc.(tieReporter)
	if !ok || p.pass.roles < 2 || len(p.rivals(list[0])) == 0 {
		return
	}
	type tiedRole struct {
		demands  []*demand
		smallest *demand
	}
	var tied []tiedRole
	previous := list[0].client.Role
	for rest := list; len(rest) > 0 && alloc.Tied(previous, rest[0].client.Role); {
		previous = rest[0].client.Role
		n := prefix(rest, func(d *demand) bool { return d.client.Role == previous })
		tied = append(tied, tiedRole{rest[:n], slices.MinFunc(rest[:n], p.compareNextInRole)})
		rest = rest[n:]
	}
	if len(tied) < 2 {
		return
	}
	slices.SortStableFunc(tied, func(a, b tiedRole) int { return p.compareBackfill(a.smallest, b.smallest) })
	var sorted []*demand
	for _, role := range tied {
		sorted = append(sorted, role.demands...)
	}
	copy(list, sorted)
}

// compareNextInRole orders the demands of one role as backfill tries them.
func (p *Planner) compareNextInRole(a, b *demand) int {
	planned := count(a.unplanned() == 0) - count(b.unplanned() == 0)
	return cmp.Or(planned, cmp.Compare(b.priority, a.priority), p.compareBackfill(a, b))
}
