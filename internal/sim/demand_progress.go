package sim

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A fleet is the leader's view at one moment. Listing its slaves is slow, so that is done once.
type fleet struct {
	*mastercore.View
	slaves []mastercore.Slave
}

func newFleet(v *mastercore.View) *fleet { return &fleet{v, slices.Collect(v.Slaves())} }

// freeCPUs returns the unused cpus of each usable slave. Offers count as free.
func (v *fleet) freeCPUs() map[offer.SlaveID]resource.Scalar {
	free := make(map[offer.SlaveID]resource.Scalar, len(v.slaves))
	for i := range v.slaves {
		if s := &v.slaves[i]; usable(s) {
			free[s.ID] = s.Resources.CPUs() - s.Used.CPUs()
		}
	}
	return free
}

// next is how many units must fit for the demand's next grant.
func (d *knownDemand) next() int {
	if d.Gang {
		return d.unit.Count
	}
	return 1
}

// fits reports whether the demand's next grant fits in the given cpus.
func (d *knownDemand) fits(v *fleet, free map[offer.SlaveID]resource.Scalar) bool {
	n := 0
	for i := range v.slaves {
		s := &v.slaves[i]
		here := int(max(free[s.ID], 0) / d.unit.Resources.CPUs())
		switch {
		case here == 0, len(d.unit.Constraints) > 0 && (len(s.Attributes) > 0 && s.Attributes[0].Text == "r1") != (d.unit.Constraints[0].Op == offer.Equals):
		case len(d.unit.Spread) > 0:
			n += min(here, 1)
		default:
			n += here
		}
	}
	return n >= d.next()
}

// poll looks at the waiting demands every watchEvery, as long as the reign lasts.
func (x *demandWatch) poll() {
	m, from := x.r.m, x.r.m.w.ns
	m.w.after(watchEvery, func() {
		if x.r.ended {
			return
		}
		x.demands = slices.DeleteFunc(x.demands, func(d *knownDemand) bool {
			left := !x.r.office.live(d.link) || d.link.dismissed
			for i := 0; left && i < len(d.last); i++ {
				x.kept[d.last[i]] = m.w.ns + int64(planLasts)
			}
			return left
		})
		able := !m.paused && m.cost == 0 && m.stood < from
		var v *fleet
		for _, d := range x.demands {
			switch {
			case !able || !x.r.watch.hears(d.link, d.framework):
				// Until the leader notices that a connection has broken, it still acts for its demands.
				d.fitsSince, d.promise = 0, nil
			case d.granted > 0:
				d.fitsSince = 0
			default:
				if v == nil {
					v = newFleet(x.r.core.Look())
				}
				x.checkProgress(v, d)
				x.checkPromise(v, d)
			}
		}
		x.poll()
	})
}

// checkProgress requires a grant for a demand that has fitted for grantWithin (D2). Slaves that are
// reserved for another demand do not count, unless no task runs anywhere: then frameworks would
// be waiting for each other.
func (x *demandWatch) checkProgress(v *fleet, d *knownDemand) {
	w := x.r.m.w
	free, idle := v.freeCPUs(), true
	for range v.Tasks() {
		idle = false
		break
	}
	for o := range v.Offers() {
		if x.offers[o.ID].demand != nil {
			free[o.SlaveID] -= o.Resources.NonRevocable().CPUs()
		}
	}
	x.subtractServiceRooms(d, free)
	held := x.quotaMayHold(v, d, free, idle)
	for _, other := range x.demands {
		away := idle && slices.ContainsFunc(other.reserved, func(id offer.SlaveID) bool {
			s, _ := v.Slave(id)
			return s.State != mastercore.SlaveConnected
		})
		for _, s := range other.reserved {
			if other != d && (!idle || away) {
				free[s] = 0
			}
		}
	}
	for id := range x.kept { // in any order
		if x.mayBeKept(id) {
			free[id] = 0
		}
	}
	switch {
	case !d.fits(v, free) || len(d.unit.Spread) > 0 && !d.Gang || held: // earlier grants count in a spread
		d.fitsSince = 0
	case d.fitsSince == 0:
		d.fitsSince = w.ns
	case w.ns-d.fitsSince > int64(grantWithin+time.Second<<min(x.ignored[d.framework]+1, 10)):
		w.violate("D2", "demand %s for %d of %v has fitted for %v, and %s has not granted it", d.ID, d.next(), d.unit.Resources,
			time.Duration(w.ns-d.fitsSince), x.r.m.id)
	}
}

// quotaMayHold reports whether a limit or other roles' guarantees may keep a demand from free cpus.
// What the guarantees leave goes first to a demand with a reservation, unless the cluster is idle.
// free includes the reserved slaves, so that no reservation counts twice.
func (x *demandWatch) quotaMayHold(v *fleet, d *knownDemand, free map[offer.SlaveID]resource.Scalar, idle bool) bool {
	spare := -d.unit.Resources.CPUs() * resource.Scalar(d.next())
	for _, cpus := range free { // a sum does not depend on the order
		spare += max(cpus, 0)
	}
	var guaranteed resource.Scalar
	for role := range v.Roles() {
		if role.Role == d.Role && x.limitMayHold(v, d, role.Limit) {
			return true
		}
		if role.Role != d.Role {
			guaranteed += role.Guarantee.Get(resource.CPUs)
		}
	}
	for _, other := range x.demands {
		if guaranteed > 0 && !idle && other != d && len(other.reserved) > 0 {
			spare -= other.unit.Resources.CPUs() * resource.Scalar(max(other.next(), min(len(other.reserved), other.unit.Count)))
		}
	}
	return spare < guaranteed || v.Summary().QuotaHeld
}

// limitMayHold reports whether the limit of a demand's role may lack room for it. Room may be kept there
// for the role's other demands, for services, and for the guarantees of the roles below.
func (x *demandWatch) limitMayHold(v *fleet, d *knownDemand, limit resource.Quantities) bool {
	if len(limit) == 0 {
		return false
	}
	for id := range x.kept { // in any order
		if x.mayBeKept(id) { // the plan of an absent framework has an unknown size
			return true
		}
	}

	taken := uses(v.View, d.Role).Add(offered(v.View, d.Role)).Quantities()
	for _, s := range v.slaves {
		taken = taken.Add(s.Resources.Filter(func(e resource.Resource) bool { return e.Reserved() }).Quantities())
		for _, e := range s.Executors {
			if e.Role == d.Role || resource.IsDescendant(e.Role, d.Role) {
				taken = taken.Add(e.Resources.Quantities())
			}
		}
	}
	for _, other := range x.demands {
		if other.Role == d.Role {
			units := max(other.next(), min(len(other.reserved), other.unit.Count))
			taken = taken.Add(other.unit.Resources.Quantities().Scale(int64(units)))
		}
	}
	for _, room := range x.rooms {
		taken = taken.Add(resource.Quantities{{Name: resource.CPUs, Amount: room.cpus}})
	}
	for role := range v.Roles() {
		if resource.IsDescendant(role.Role, d.Role) {
			taken = taken.Add(role.Guarantee)
		}
	}
	return slices.ContainsFunc(limit, func(l resource.Quantity) bool { return taken.Get(l.Name) > l.Amount })
}

// checkPromise looks for the cause when a planned start has passed (D3). It blames the leader if the
// demand would fit on the plan's slaves but for tasks that were offered after the promise and did
// not have to end by then.
func (x *demandWatch) checkPromise(v *fleet, d *knownDemand) {
	w, p := x.r.m.w, d.promise
	if p == nil {
		return
	}
	outranked := slices.ContainsFunc(x.demands, func(o *knownDemand) bool { return o.Role == d.Role && o.Priority > d.Priority })
	if outranked || w.operator.token != p.calls || slices.ContainsFunc(p.slaves, x.contact.lost) {
		d.promise = nil
		return
	}
	free := map[offer.SlaveID]resource.Scalar{}
	for _, id := range p.slaves {
		s, _ := v.Slave(id)
		free[id] = s.Resources.CPUs() - s.Used.CPUs()
	}
	fitted := d.fits(v, free)
	var late []offer.TaskID
	for t := range v.Tasks() {
		switch at := x.placement(&t); {
		case !slices.Contains(p.slaves, t.Slave) || t.Latest.Terminal():
		case at.deadline != 0 && w.ns > at.deadline+int64(watchEvery): // its slave is slow to end it
			d.promise = nil
			return
		case at.offered > p.made && at.offered < p.start && (at.deadline == 0 || at.deadline > p.start+int64(promiseSlack)+at.answerTime):
			free[t.Slave] += t.Resources.NonRevocable().CPUs()
			late = append(late, t.ID)
		}
	}
	if w.ns >= p.start+int64(promiseSlack) && !fitted && d.fits(v, free) {
		w.violate("D3", "demand %s was promised a start %v ago on %v, and waits for %v, which were offered after the promise", d.ID,
			time.Duration(w.ns-p.start), p.slaves, late)
	}
}
