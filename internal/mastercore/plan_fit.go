package mastercore

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// unit is an offer.Unit, ready to be matched.
type unit struct {
	resources      resource.Resources
	amounts        amounts
	count, granted int
	ports          int
	slave          uint32 // the only one that will do; zero: any
	scalars        bool   // it asks for nothing but scalars, whatever their reservation
	roles          []string
	constraints    []offer.Constraint
	rules          *offer.Constraints
	spread         []spreadLimit
	prefer         preference
}

type spreadLimit struct {
	index int // in demand.spread
	most  int // zero: no limit
}

func (u *unit) waiting() int { return max(0, u.count-u.granted) }

// quantities is the scalars of one unit.
func (u *unit) quantities() resource.Quantities { return scalarsOf(u.resources) }

func scalarsOf(r resource.Resources) resource.Quantities {
	return r.Filter(func(e resource.Resource) bool { return e.Type == resource.ScalarType }).Quantities()
}

func exact(e resource.Resource) bool { return e.Reserved() || e.Volume != nil }

func (c *Core) compileUnits(spec *offer.Demand) (units []unit, spread []spreadCount) {
	units = make([]unit, len(spec.Units))
	for i := range spec.Units {
		from := &spec.Units[i]
		u := unit{resources: from.Resources, amounts: amountsOf(from.Resources), count: from.Count, ports: from.Ports, roles: from.Roles,
			constraints: from.Constraints, prefer: compilePreference(from)}
		u.scalars = u.ports == 0 && !slices.ContainsFunc(u.resources, func(e resource.Resource) bool {
			return e.Type != resource.ScalarType || e.Revocable || exact(e)
		})
		if from.Slave != "" {
			u.slave = math.MaxUint32
			if n, ok := registry.SlaveNumber(from.Slave); ok && n > 0 && n < math.MaxUint32 {
				u.slave = uint32(n)
			}
		}
		if len(from.Constraints) > 0 {
			u.rules, _ = offer.CompileConstraints([]offer.ConstraintGroup{from.Constraints}) // validated
		}
		for _, s := range from.Spread {
			at := slices.IndexFunc(spread, func(o spreadCount) bool { return o.subject.Of == s.Of && o.subject.Attribute == s.Attribute })
			if at < 0 {
				at = len(spread)
				spread = append(spread, spreadCount{offer.Spread{Of: s.Of, Attribute: s.Attribute}, make(map[string]int, len(s.Taken))})
				for _, t := range s.Taken {
					spread[at].counts[t.Value] += t.Count
				}
			}
			if j := slices.IndexFunc(u.spread, func(l spreadLimit) bool { return l.index == at }); j < 0 {
				u.spread = append(u.spread, spreadLimit{at, s.Max})
			} else if l := &u.spread[j]; l.most == 0 || s.Max > 0 && s.Max < l.most {
				l.most = s.Max
			}
		}
		units[i] = u
	}
	return units, spread
}

// sameUnits reports whether a plan for one list of units serves the other.
func sameUnits(a, b []unit, counts bool) bool {
	return slices.EqualFunc(a, b, func(x, y unit) bool {
		return x.resources.Equal(y.resources) && x.ports == y.ports && x.slave == y.slave && slices.Equal(x.roles, y.roles) &&
			slices.Equal(x.constraints, y.constraints) && slices.Equal(x.spread, y.spread) && x.prefer.same(&y.prefer) && (!counts || x.count == y.count)
	})
}

// slot is the part of a fit on one slave.
type slot struct {
	slave     uint32
	left, got resource.Resources
	units     []int
}

// fit is one attempt to place a demand's units. It changes nothing outside itself.
type fit struct {
	c        *Core
	d        *demand
	caps     offer.Capabilities
	want     []int // by unit, not placed yet
	most     int   // units that may still be placed
	maxSlots int
	rooms    []room
	declined bool                              // slaves that the framework has declined count too
	avail    func(n uint32) resource.Resources // what the demand may use of a slave
	slots    []slot
	index    map[uint32]int   // of slots; looked up
	spread   []map[string]int // placed so far, beside demand.spread; looked up
}

func (c *Core) newFit(d *demand, most int, avail func(uint32) resource.Resources) *fit {
	f := &fit{c: c, d: d, caps: c.frameworks.get(d.client.owner.framework).info.Capabilities, want: make([]int, len(d.units)),
		most: min(most, d.waiting), maxSlots: offer.MaxGangCount, avail: avail}
	for i := range d.units {
		f.want[i] = d.units[i].waiting()
	}
	for range d.spread {
		f.spread = append(f.spread, map[string]int{})
	}
	c.planner.work += costFit + len(d.units)
	return f
}

// found reports whether the fit is worth granting: all of a gang, or anything of another demand.
func (f *fit) found() bool { return len(f.slots) > 0 && (!f.d.gang || f.most == 0) }

// order returns the units that want a place, those that are hardest to place first.
func (f *fit) order() []int {
	var order []int
	for i, n := range f.want {
		if n > 0 {
			order = append(order, i)
		}
	}
	if f.d.gang && len(order) > 1 {
		ties := func(u *unit) int {
			return 1000*min(int(u.slave), 1) + len(u.constraints) + len(u.roles) + len(u.spread) + int(min(u.amounts[3], 1))
		}
		slices.SortStableFunc(order, func(i, j int) int {
			a, b := &f.d.units[i], &f.d.units[j]
			return cmp.Or(cmp.Compare(ties(b), ties(a)), slices.Compare(b.amounts[:], a.amounts[:]))
		})
	}
	return order
}

// pack fills slaves in the order in which slaves yields them, and reports found.
func (f *fit) pack(slaves func(u *unit, yield func(uint32) bool)) bool {
	for _, i := range f.order() {
		if f.most == 0 {
			break
		}
		slaves(&f.d.units[i], func(n uint32) bool {
			f.put(i, n, f.want[i])
			return f.wants(i)
		})
		if f.d.gang && f.want[i] > 0 {
			return false
		}
	}
	return f.found()
}

func (f *fit) wants(i int) bool { return f.want[i] > 0 && f.most > 0 && len(f.slots) < f.maxSlots }

// deal spreads units over the slaves with the most free cpus, those with the fewest tasks of the
// demand's set first.
func (f *fit) deal() {
	const look = 32 // slaves beyond the number of units
	for _, i := range f.order() {
		u := &f.d.units[i]
		type host struct {
			n     uint32
			tasks int
		}
		var hosts []host
		fresh, enough := 0, min(f.want[i], f.most, f.maxSlots)
		f.c.slavesWithRoom(u, true, func(n uint32) bool {
			if f.allows(u, n) {
				hosts = append(hosts, host{n, f.tasksOn(u, n)})
				if hosts[len(hosts)-1].tasks == 0 {
					fresh++
				}
			}
			return fresh < enough && len(hosts) < enough+look
		})
		for len(hosts) > 0 && f.wants(i) {
			slices.SortStableFunc(hosts, func(a, b host) int { return cmp.Compare(a.tasks, b.tasks) })
			each := max(1, min(f.want[i], f.most)/len(hosts))
			level, rest := hosts[0].tasks+each, hosts[:0]
			for _, h := range hosts {
				n := max(0, level-h.tasks)
				if n == 0 || f.wants(i) && f.put(i, h.n, n) == n {
					rest = append(rest, host{h.n, h.tasks + n})
				}
			}
			hosts = rest
		}
	}
}

// tasksOn counts the tasks of a unit's set on a slave, as far as they are known.
func (f *fit) tasksOn(u *unit, n uint32) (tasks int) {
	for _, l := range u.spread {
		if sc := &f.d.spread[l.index]; sc.subject.Of == offer.OfHostname {
			host := f.c.slaves.get(n).info.Hostname
			return sc.counts[host] + f.spread[l.index][host]
		}
	}
	if at, ok := f.index[n]; ok {
		for _, k := range f.slots[at].units {
			tasks += k
		}
	}
	return tasks
}

// allows reports whether a unit may go to a slave, resources aside.
func (f *fit) allows(u *unit, n uint32) bool {
	c, s := f.c, f.c.slaves.get(n)
	c.planner.work += costAllows
	return (u.slave == 0 || u.slave == n) && (f.declined || f.d.declined[n] <= c.tick) && u.rules.Pass(&s.info) &&
		u.prefer.allows(n, s) && f.spreadRoom(u, s) > 0 && c.planner.alloc.Admits(f.d.client.Client, s.info.ID, u.resources)
}

// spreadRoom returns how many more of a unit its spread limits allow on a slave.
func (f *fit) spreadRoom(u *unit, s *slave) int {
	most := math.MaxInt
	for _, l := range u.spread {
		sc := &f.d.spread[l.index]
		switch value, ok := sc.subject.Value(&s.info); {
		case l.most == 0:
		case !ok:
			return 0
		default:
			most = min(most, l.most-sc.counts[value]-f.spread[l.index][value])
		}
	}
	return most
}

// leftOn returns what the fit has not used of a slave.
func (f *fit) leftOn(n uint32) resource.Resources {
	if at, ok := f.index[n]; ok {
		return f.slots[at].left
	}
	return f.avail(n)
}

// put places up to most of unit i on a slave, and returns how many.
func (f *fit) put(i int, n uint32, most int) int {
	u, s := &f.d.units[i], f.c.slaves.get(n)
	if !f.allows(u, n) {
		return 0
	}
	left := f.leftOn(n)
	count, got := f.cut(u, s, left, min(most, f.want[i], f.most, f.spreadRoom(u, s)))
	if count == 0 {
		return 0
	}
	at, ok := f.index[n]
	if !ok {
		if f.index == nil {
			f.index = map[uint32]int{}
		}
		at, f.index[n] = len(f.slots), len(f.slots)
		f.slots = append(f.slots, slot{slave: n, units: make([]int, len(f.want))})
	}
	sl := &f.slots[at]
	sl.left, _ = left.Sub(got)
	sl.got = sl.got.Add(got)
	if shared := u.resources.Shared(); len(shared) > 0 {
		sl.got = sl.got.Add(shared.Filter(func(e resource.Resource) bool { return !sl.got.Contains(resource.Resources{e}) }))
	}
	sl.units[i] += count
	f.want[i] -= count
	f.most -= count
	for _, l := range u.spread {
		value, _ := f.d.spread[l.index].subject.Value(&s.info)
		f.spread[l.index][value] += count
	}
	if f.rooms != nil {
		f.clip(got.Filter(func(e resource.Resource) bool { return e.Volume == nil }), f.rooms)
	}
	return count
}

// visible reports whether the demand's framework may be offered an entry.
func (f *fit) visible(e resource.Resource) bool {
	return e.AvailableTo(f.d.client.Role) && (!e.Revocable || f.caps.Has(offer.RevocableResources)) &&
		(len(e.Reservations) < 2 || f.caps.Has(offer.ReservationRefinement)) && (!e.Shared || f.caps.Has(offer.SharedResources))
}

// pool returns the part of from that a unit's entries without a reservation may be taken from.
func (f *fit) pool(u *unit, from resource.Resources, rooms []room) resource.Resources {
	pool := from.Filter(func(e resource.Resource) bool {
		return f.visible(e) && e.Volume == nil && !keptForTask(&e) && !(u.scalars && e.Revocable) &&
			(len(u.roles) == 0 || slices.Contains(u.roles, e.Role()))
	})
	if rooms == nil {
		return pool
	}
	return f.clip(pool, slices.Clone(rooms))
}

// keptForTask reports whether an entry is reserved for one task, which has to name it.
func keptForTask(e *resource.Resource) bool {
	n := len(e.Reservations)
	return n > 0 && slices.ContainsFunc(e.Reservations[n-1].Labels, func(l resource.Label) bool { return strings.HasSuffix(l.Key, ".task") })
}

// clip returns as much of r as rooms allow, and takes that off rooms.
func (f *fit) clip(r resource.Resources, rooms []room) (out resource.Resources) {
	for _, e := range r {
		at := slices.IndexFunc(rooms, func(o room) bool { return o.name == e.Name })
		if at >= 0 && e.Type == resource.ScalarType && !e.Revocable && !(e.Reserved() && e.Role() == f.d.client.Role) {
			left := &rooms[at]
			e.Scalar = min(e.Scalar, left.Limit)
			if !e.Reserved() {
				e.Scalar = min(e.Scalar, left.Headroom)
				left.Headroom -= e.Scalar
			}
			left.Limit -= e.Scalar
		}
		if !e.Empty() {
			out = append(out, e)
		}
	}
	return out
}

// cut picks up to most units out of from. Shared volumes are checked but not returned.
func (f *fit) cut(u *unit, s *slave, from resource.Resources, most int) (count int, got resource.Resources) {
	f.c.planner.work += costCut
	if u.scalars {
		pool := f.pool(u, from, f.rooms)
		for i := range u.resources {
			most = int(min(int64(most), int64(pool.Scalar(u.resources[i].Name)/u.resources[i].Scalar)))
		}
		if most <= 0 {
			return 0, nil
		}
		want, ok := u.resources.Times(int64(most))
		if ok && !pool.Contains(want) || len(pool.Reserved()) > 0 {
			want, ok = pool.Find(want)
		}
		if !ok {
			return 0, nil
		}
		return most, want
	}
	named := u.resources.Filter(exact)
	if slices.ContainsFunc(named, func(e resource.Resource) bool { return !f.visible(e) }) || !s.info.Resources.Contains(named.Shared()) {
		return 0, nil
	}
	named = named.NonShared()
	loose := u.resources.Filter(func(e resource.Resource) bool { return !exact(e) })
	rooms := slices.Clone(f.rooms)
	for ; count < most; count++ {
		f.c.planner.work += costCut
		rest, ok := from.Sub(named)
		if !ok {
			break
		}
		one, ok := f.pickLoose(u, f.pool(u, rest, rooms), loose)
		if !ok {
			break
		}
		f.clip(one, rooms)
		got = got.Add(from.Intersect(named)).Add(one)
		from, _ = rest.Sub(one)
	}
	return count, got
}

// pickLoose finds one unit's entries without a reservation, and its ports.
func (f *fit) pickLoose(u *unit, pool, loose resource.Resources) (resource.Resources, bool) {
	if u.ports > 0 {
		ports := pool.NonRevocable().Ports().Sub(loose.Ports()).Take(uint64(u.ports))
		if ports.Count() < uint64(u.ports) {
			return nil, false
		}
		loose = loose.Add(resource.Resources{resource.NewRanges(resource.Ports, ports...)})
	}
	return pool.Find(loose)
}
