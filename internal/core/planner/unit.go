package planner

import (
	"math"
	"slices"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// unit is an offer.Unit, ready to be matched.
type unit struct {
	resources      resource.Resources
	amounts        amounts
	count, granted int
	planned        int // of the waiting ones
	ports          int
	slave          uint32 // the only one that will do; zero: any
	scalars        bool   // it asks for nothing but scalars, whatever their reservation
	atSpreadLimit  bool   // running tasks have reached a limit of its spread
	needs          offer.Needs
	roles          []string
	constraints    []offer.Constraint
	rules          *offer.Constraints
	spread         []spreadLimit
	prefer         *preference // nil if it has none; replaced, not changed, because forecasts share it
	wishes         *wishes     // nil if it has none
}

// spreadCount counts tasks and granted units by the value of one subject.
type spreadCount struct {
	subject offer.Spread
	counts  map[string]int // looked up
}

type spreadLimit struct {
	index int // in demand.spread
	most  int // zero: no limit
}

func (u *unit) waiting() int { return max(0, u.count-u.granted) }

// waitsWithin reports whether the unit is waiting, and no larger than room.
func (u *unit) waitsWithin(room amounts) bool { return u.waiting() > 0 && room.covers(&u.amounts) }

// quantities is the scalars of one unit.
func (u *unit) quantities() resource.Quantities { return scalarsOf(u.resources) }

func totalUnits(byUnit []int) (total int) {
	for _, n := range byUnit {
		total += n
	}
	return total
}

func scalarsOf(r resource.Resources) resource.Quantities {
	return r.Filter(func(e resource.Resource) bool { return e.Type == resource.ScalarType }).Quantities()
}

func exact(e resource.Resource) bool { return e.Reserved() || e.Volume != nil }

func limitReached(s offer.Spread) bool {
	return s.Max > 0 && slices.ContainsFunc(s.Taken, func(taken offer.SpreadCount) bool { return taken.Count >= s.Max })
}

func compileUnits(spec *offer.Demand, user string) (units []unit, spread []spreadCount) {
	units = make([]unit, len(spec.Units))
	for i := range spec.Units {
		from := &spec.Units[i]
		u := unit{resources: from.Resources, amounts: amountsOf(from.Resources), count: from.Count, ports: from.Ports, roles: from.Roles,
			constraints: from.Constraints, needs: needsOf(from, user), prefer: compilePreference(from),
			wishes: compileWishes(from.Preferences)}
		u.atSpreadLimit = slices.ContainsFunc(from.Spread, limitReached)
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
		return x.resources.Equal(y.resources) && x.ports == y.ports && x.slave == y.slave && x.needs == y.needs &&
			slices.Equal(x.roles, y.roles) && slices.Equal(x.constraints, y.constraints) && slices.Equal(x.spread, y.spread) && x.prefer.same(y.prefer) && (!counts || x.count == y.count)
	})
}

// A preference is the exclusions of a unit that give way rather than make its demand infeasible:
// offer.Unit.Avoid and Function. Declaring the demand again restores them.
type preference struct {
	avoid    []uint32
	avoiding int // so many of avoid are in force
	function string
	anywhere bool // no slave has the function, so it excludes none
}

func compilePreference(from *offer.Unit) *preference {
	if from.Function == "" && len(from.Avoid) == 0 {
		return nil
	}
	p := &preference{function: from.Function}
	for _, id := range from.Avoid {
		if n, ok := registry.SlaveNumber(id); ok && n < math.MaxUint32 {
			p.avoid = append(p.avoid, uint32(n))
		}
	}
	p.avoiding = len(p.avoid)
	return p
}

// withoutAvoid returns a copy that excludes slaves only by their functions.
func (p *preference) withoutAvoid() *preference {
	if p == nil {
		return nil
	}
	out := *p
	out.avoiding = 0
	return &out
}

// same reports whether both were declared alike.
func (p *preference) same(o *preference) bool {
	if p == nil || o == nil {
		return p == o
	}
	return p.function == o.function && slices.Equal(p.avoid, o.avoid)
}

func (p *preference) allows(n uint32, s *Slave) bool {
	if p == nil {
		return true
	}
	return !slices.Contains(p.avoid[:p.avoiding], n) && (p.function == "" || p.anywhere || s.mayRun(p.function))
}

// relaxPreferences gives up some exclusions of an infeasible demand, and reports whether it had any.
func (p *Planner) relaxPreferences(d *demand) (relaxed bool) {
	for i := range d.units {
		if d.units[i].prefer == nil {
			continue
		}
		x := new(*d.units[i].prefer)
		d.units[i].prefer = x
		switch {
		case x.function != "" && !x.anywhere && !p.anySlaveMayRun(x.function):
			x.anywhere, relaxed = true, true
		case x.avoiding > 0:
			// A long list shrinks by a quarter, which bounds the searches.
			x.avoiding, relaxed = x.avoiding-max(1, x.avoiding/4), true
		}
	}
	if relaxed {
		d.memo.failed = 0
		p.Changed()
	}
	return relaxed
}

// anySlaveMayRun counts slaves that are restarting or unreachable, too: calls wait for them. A new
// leader does not know the functions of an unreachable slave, which may therefore have any.
func (p *Planner) anySlaveMayRun(function string) bool {
	return p.anySlave(func(_ uint32, s Slave) bool { return (s.Registered || s.MayReturn) && s.mayRun(function) })
}

// awaitedFunction returns a function that a demand needs and that no slave in use has; empty if none.
func (p *Planner) awaitedFunction(d *demand) string {
	for i := range d.units {
		x := d.units[i].prefer
		runsIt := func(_ uint32, s Slave) bool { return s.Presence == Open && s.mayRun(x.function) }
		if x != nil && x.function != "" && !x.anywhere && !p.anySlave(runsIt) {
			return x.function
		}
	}
	return ""
}

// RecheckCalls must follow when an absent slave is marked unreachable or removed, which the allocator
// does not see. Calls may be waiting for that slave.
func (p *Planner) RecheckCalls() {
	isCall := func(u unit) bool { return u.prefer != nil && u.prefer.function != "" }
	if slices.ContainsFunc(p.parking.demands, func(d *demand) bool { return slices.ContainsFunc(d.units, isCall) }) {
		p.invalidate(clusterReshaped)
		p.Changed()
	}
}

// mayRun reports whether the slave has a function, or has not said which it has.
func (s *Slave) mayRun(function string) bool {
	_, found := slices.BinarySearch(s.Functions, function)
	return found || s.Unlisted
}
