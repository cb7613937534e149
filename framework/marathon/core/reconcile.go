package core

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// tend compares what runs of an app with what should, and starts and ends instances. It reports whether more is left for the next Step.
func (c *Core) tend(a *app) (more bool) {
	c.noteProgress(a)
	c.noteAvailableVersion(a)
	c.noteCondition(a)
	c.finishEvacuation(a)
	n := a.target()
	restart := a.mode == restarting && a.want.def != nil
	if (n == 0 || restart && a.count(good, stale) >= n) && a.count(away, doomed) > 0 { // nobody needs those of them that are away: they may serve
		for _, i := range a.those(func(i *instance) bool { return i.class&(doomed|away) == away && (n == 0 || i.class&stale != 0) }) {
			c.end(i)
		}
	}
	active := a.count(0, doomed|away|evacuating)
	switch {
	case restart:
		return c.roll(a, n)
	case active < n:
		_, most := upgradeBounds(a.want.def) // replacements for a drain stay within it
		if room := min(n-active, most-a.count(0, doomed|away)); room > 0 {
			return c.start(a, room)
		}
	case active > n:
		c.trim(a, active-n, doomed|away|evacuating)
	}
	return false
}

// trim ends n instances more than there should be, of those with none of the bits in not. While nobody knows how one of them is, all stay: those that are
// known to be well may be the only ones.
func (c *Core) trim(a *app, n int, not class) {
	may := func(i *instance) bool { return i.class&not == 0 }
	doubt := false
	a.instances.Scan(func(_ uint64, i *instance) bool {
		doubt = may(i) && i.doubtful()
		return !doubt
	})
	if doubt && a.target() > 0 {
		return
	}
	for _, i := range c.victims(a, n, may) {
		c.retire(i)
	}
}

// bounds are the fewest healthy instances and the most instances that a restart of n may have. Where there is no room between them, one more
// makes some.
func bounds(n int, s spec.UpgradeStrategy) (least, most int) {
	const exact = 1e-9 // 10*0.7 is a little more than 7
	least = int(math.Ceil(float64(n)*s.MinimumHealthCapacity - exact))
	most = int(math.Floor(float64(n)*(1+s.MaximumOverCapacity) + exact))
	if least == most {
		most++
	}
	return least, most
}

// upgradeBounds is bounds for a definition.
func upgradeBounds(def *spec.App) (least, most int) {
	least, most = bounds(def.Instances, def.UpgradeStrategy)
	if def.Resident() { // a new instance moves into the home of an old one
		most = min(most, max(def.Instances, 1))
		least = min(least, most-1)
	}
	return least, most
}

// roll replaces old instances, and those on draining slaves, by new ones. Old ones end as soon as
// enough are available without them, and new ones start as soon as there is room.
func (c *Core) roll(a *app, n int) (more bool) {
	const outgoing = stale | evacuating
	least, most := upgradeBounds(a.want.def)
	fresh := a.count(0, outgoing|doomed|away)
	old := a.count(0, doomed|away) - fresh
	well := a.count(good, 0)
	keep := max(0, least-a.count(good, outgoing)) // that many old ones are still needed
	if old > keep {
		for _, i := range c.victims(a, old-keep, func(i *instance) bool { return i.class&(doomed|away) == 0 && i.class&outgoing != 0 && !i.doubtful() }) {
			if i.class&good != 0 {
				if well <= least {
					break
				}
				well--
			}
			c.retire(i)
		}
	}
	if fresh > n {
		c.trim(a, fresh-n, doomed|away|outgoing)
	}
	// Those that are about to end take their place until they have.
	if room := min(n-fresh, most-a.count(0, away)); room > 0 {
		return c.start(a, room)
	}
	return false
}

// victims chooses n instances to end among those that may: first those that are of the least use.
func (c *Core) victims(a *app, n int, may func(*instance) bool) []*instance {
	all := a.those(may)
	def := a.latest().def
	oldest := def != nil && def.KillSelection == spec.OldestFirst
	slices.SortFunc(all, func(x, y *instance) int {
		if d := x.use() - y.use(); d != 0 {
			return d
		}
		d := cmp.Or(x.started.Compare(y.started), cmp.Compare(x.seq, y.seq))
		if oldest {
			return d
		}
		return -d
	})
	if a.mode != restarting {
		uncrowd(all, def)
	}
	return all[:min(n, len(all))]
}

// uncrowd puts those first of which there are most with the same value of the app's first GROUP_BY constraint.
func uncrowd(all []*instance, def *spec.App) {
	if def == nil {
		return
	}
	n := slices.IndexFunc(def.Constraints, func(k []string) bool { return strings.EqualFold(k[1], "GROUP_BY") })
	if n < 0 {
		return
	}
	field, counts, height := def.Constraints[n][0], map[string]int{}, map[*instance]int{}
	for _, i := range all {
		counts[i.value(field)]++
	}
	for _, i := range all { // each leaves one less behind
		if i.placed() {
			height[i] = counts[i.value(field)]
		} else {
			height[i] = math.MaxInt
		}
		counts[i.value(field)]--
	}
	slices.SortStableFunc(all, func(x, y *instance) int { return cmp.Compare(height[y], height[x]) })
}

// use orders instances by how much would be lost with them.
func (i *instance) use() int {
	switch {
	case unreachable(i.state):
		return 0
	case !i.placed():
		return 1
	case i.state == offer.Staging:
		return 2
	case i.state == offer.Starting:
		return 3
	case !i.healthy(), !i.ready && (!i.adopted || i.response != nil):
		return 4
	case !i.warm && i.heard:
		return 5
	case i.class&evacuating != 0:
		return 6
	}
	return 7
}

// value is that of a constraint's field where the instance is.
func (i *instance) value(field string) string {
	switch field {
	case "hostname", "@hostname":
		return i.at.Hostname
	case "@region":
		return i.at.Domain.Region
	case "@zone":
		return i.at.Domain.Zone
	}
	for n := range i.at.Attributes {
		if i.at.Attributes[n].Name == field {
			return i.at.Attributes[n].String()
		}
	}
	return ""
}
