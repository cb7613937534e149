package sim

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A demandWatch checks one leader's planning (D1 to D3) and preemption (preempt_rules.go). It knows
// the messages that the leader gets and sends and the leader's view of slaves and tasks, and nothing
// of the planner or of the leader's log. It exists only in worlds with demanders, whose demands have one shape of unit and
// are bounded by cpus, so that it can decide exactly whether one fits.
type demandWatch struct {
	r       *reign
	demands []*knownDemand
	offers  map[offer.OfferID]sentOffer // outstanding; looked up
	ignored map[offer.FrameworkID]int   // rescinds of grants since the framework last accepted one; looked up

	justGranted []*knownDemand            // in this step
	wasted      map[offer.FrameworkID]int // the same with its declines; looked up
	kept        map[offer.SlaveID]int64   // until when a slave may be reserved for a framework that has left; looked up
	contact     slaveContact
	rooms       []serviceRoom
	preemptWatch
}

// A knownDemand is one that the leader has heard of.
type knownDemand struct {
	offer.Demand
	link      *link
	framework offer.FrameworkID
	unit      offer.Unit // Count is what has not been accepted
	granted   int        // units in outstanding grants
	reserved  []offer.SlaveID
	waiting   int             // units, by its latest status
	last      []offer.SlaveID // of its latest reservation, and of the grants since
	preempts  bool            // it waits for its victims to end
	fitsSince int64           // zero: it does not fit
	declared  int64
	promise   *promise
}

// A promise is a planned start that the leader has announced.
type promise struct {
	made   int64
	start  int64 // by the true clock
	slaves []offer.SlaveID
	calls  uint64 // that the operator had made, all answered
	// granted is true while a grant that may fulfil it is outstanding.
	granted bool
}

type sentOffer struct {
	*offer.Offer
	demand *knownDemand // nil for a plain offer
	at     int64
}

// A placement is what a task was launched with.
type placement struct {
	priority   int
	gang       string
	budget     offer.Budget
	service    resource.Scalar // its cpus, if it is endless, has no time limit and has not ended
	checked    bool            // it has a health check
	offered    int64           // when its offer was made
	launched   int64           // when its time limit began
	deadline   int64           // zero: none
	answerTime int64           // from its offer to the accept, which the leader cannot foresee
}

const (
	// watchEvery is the time between two looks at the waiting demands.
	watchEvery = 5 * time.Second
	// grantWithin bounds the wait of a demand that fits, beyond the back-off of a framework that
	// ignores its grants.
	grantWithin = 90 * time.Second
	// planLasts is how long a plan waits for its framework, also under a new leader.
	planLasts = 2*time.Minute + watchEvery
	// grantPatience is how long a framework has for a grant, and plannedPatience for that of a
	// promise that has stood for settled. All allow for a leader's clock that drifts by a tenth.
	grantPatience, plannedPatience, settled = 1350 * time.Millisecond, 27 * time.Second, 5500 * time.Millisecond
	// promiseSlack is how late a planned start may be before its cause is looked for.
	promiseSlack = 20 * time.Second
)

func newDemandWatch(r *reign) *demandWatch {
	if r.m.w.cfg.Demanders == 0 {
		return nil
	}
	x := &demandWatch{r: r, offers: map[offer.OfferID]sentOffer{}, ignored: map[offer.FrameworkID]int{}}
	x.killed, x.givenUp = map[taskKey]bool{}, map[taskKey]bool{}
	x.contact = newSlaveContact(r)
	x.kept, x.wasted = map[offer.SlaveID]int64{}, map[offer.FrameworkID]int{}
	if item, ok := r.m.state.View().Items().Get("plans", "all"); ok {
		x.keepPlans(item.Value)
	}
	x.poll()
	return x
}

// keepPlans lets a new leader keep the slaves of the plans that it finds in the registry.
func (x *demandWatch) keepPlans(replicated []byte) {
	var plans []struct{ Slots []struct{ Slaves []uint64 } }
	_ = json.Unmarshal(replicated, &plans) // what cannot be read excuses nothing
	for _, plan := range plans {
		for _, slots := range plan.Slots {
			for _, n := range slots.Slaves {
				x.kept[offer.SlaveID(fmt.Sprint("s-", n))] = x.r.m.w.ns + int64(planLasts)
			}
		}
	}
}

func (x *demandWatch) find(l *link, id offer.DemandID) *knownDemand {
	if i := slices.IndexFunc(x.demands, func(d *knownDemand) bool { return d.link == l && d.ID == id }); i >= 0 {
		return x.demands[i]
	}
	return nil
}

func (x *demandWatch) forget(gone *knownDemand) {
	x.demands = slices.DeleteFunc(x.demands, func(d *knownDemand) bool { return d == gone })
}

// asked sees a message before the leader does.
func (x *demandWatch) asked(l *link, m message.Message) {
	if x == nil {
		return
	}
	x.contact.heard(l, m)
	if update, is := m.(*message.StatusUpdate); is && update.Latest.Terminal() {
		x.taskEnded(l, update)
	}
	if !x.r.office.live(l) {
		return
	}
	switch m := m.(type) {
	case *message.Demands:
		for _, id := range m.Withdraw {
			x.forget(x.find(l, id))
		}
		for _, in := range m.Declare {
			d := x.find(l, in.ID)
			if d == nil {
				d = &knownDemand{link: l, framework: l.stream, declared: x.r.m.w.ns}
				x.demands = append(x.demands, d)
			}
			d.Demand, d.unit, d.promise = in, in.Units[0], nil
			d.Role = x.r.m.w.history.owners[l.stream].user.describe().Roles[0]
			for _, o := range x.demands { // a higher priority may take the role's plan over
				if o.Role == d.Role && o.Priority < d.Priority {
					o.promise = nil
				}
			}
		}
	case *message.Accept:
		x.accepted(l, m)
	case *message.Decline:
		x.unused(l.stream, m.Offers, true)
	}
}

// unused takes back offers that were declined or rescinded. A grant that goes back through no fault
// of the leader ends its demand's promise. The framework also loses its recent promises, and all
// if it happens twice in a row. A leader that rescinds sooner than it must is excused only by a
// slave that is out of reach.
func (x *demandWatch) unused(f offer.FrameworkID, ids []offer.OfferID, declined bool) {
	now, first, counted := x.r.m.w.ns, x.wasted[f] == 0, false
	for _, id := range ids {
		o, _ := x.answered(id)
		if o.demand == nil {
			continue
		}
		counted = true
		forced := declined || x.contact.lost(o.SlaveID)
		for _, d := range x.demands {
			p := d.promise
			if p == nil || d.framework != f {
				continue
			}
			firm := first && o.at-p.made >= int64(settled)
			switch held := time.Duration(now - o.at); {
			case d == o.demand && (forced || held >= plannedPatience || x.mayPreempt(d)):
				d.promise = nil
			case !firm && (forced || held >= grantPatience):
				d.promise = nil
			case d == o.demand:
				p.granted = false
			}
		}
	}
	if counted {
		x.wasted[f]++
	}
}

func (x *demandWatch) mayPreempt(d *knownDemand) bool {
	return d.Preempt || x.r.m.w.preemptMode(d.Role) != offer.PreemptNone
}

// answered takes an offer off the books.
func (x *demandWatch) answered(id offer.OfferID) (o sentOffer, outstanding bool) {
	o, outstanding = x.offers[id]
	delete(x.offers, id)
	if o.demand != nil {
		o.demand.granted -= o.Units[0]
	}
	return o, outstanding
}

func (x *demandWatch) accepted(l *link, m *message.Accept) {
	for _, id := range m.Offers {
		o, outstanding := x.answered(id)
		if !outstanding {
			continue
		}
		if d := o.demand; d != nil {
			x.takeServiceRooms(o)
			delete(x.ignored, l.stream)
			delete(x.wasted, l.stream)
			if d.promise != nil && d.promise.granted {
				d.promise = nil
			}
			d.unit.Count -= o.Units[0]
			if d.Gang || d.unit.Count <= 0 {
				x.forget(d)
			}
		}
		if x.r.m.w.ns-o.at > int64(promiseSlack) && o.demand != nil { // its tasks end later than planned
			x.void(o.SlaveID, 0)
		}
		for i := range m.Operations {
			for j := range m.Operations[i].Tasks {
				t := &m.Operations[i].Tasks[j]
				x.r.m.w.history.placements[taskKey{l.stream, t.ID}] = &placement{priority: t.Priority, gang: t.Gang, budget: t.Budget,
					service: serviceCPUs(t), checked: t.Health != nil, offered: o.at, answerTime: x.r.m.w.ns - o.at}
			}
		}
	}
}

// void releases the leader from the promises that involve a slave and were made since a time.
func (x *demandWatch) void(s offer.SlaveID, since int64) {
	for _, d := range x.demands {
		if p := d.promise; p != nil && p.made >= since && slices.Contains(p.slaves, s) {
			d.promise = nil
		}
	}
}

// told sees what the leader sends.
func (x *demandWatch) told(l *link, m message.Message) {
	if x == nil {
		return
	}
	w := x.r.m.w
	switch m := m.(type) {
	case *message.Offers:
		x.offered(l, m.Offers)
	case *message.Rescind:
		if slices.ContainsFunc(m.Offers, func(id offer.OfferID) bool { return x.offers[id].demand != nil }) {
			x.ignored[l.stream]++
		}
		x.unused(l.stream, m.Offers, false)
	case *message.Ping:
		if s, is := l.client.(*slave); is && x.contact.pinged(l) { // only a settled plan outlasts that
			x.void(s.sid, w.ns-int64(settled))
		}
	case *message.SlaveRegistered: // it was away, however briefly
		x.contact.welcomed(l)
		x.void(m.ID, 0)
		x.returned = l
	case *message.Launch:
		for i := range m.Tasks {
			if p := w.history.placements[taskKey{m.Framework.ID, m.Tasks[i].ID}]; p != nil && m.Tasks[i].MaxCompletion > 0 {
				p.launched, p.deadline = w.ns, w.ns+int64(m.Tasks[i].MaxCompletion)
			}
		}
	case *message.DemandStatuses:
		for i := range m.Statuses {
			x.explained(l, &m.Statuses[i])
		}
	case *message.Kill:
		x.kills(l, m)
	}
}

// offered checks that a gang's grants come in one message and that grants hold their units (D1).
func (x *demandWatch) offered(l *link, offers []offer.Offer) {
	w := x.r.m.w
	units := map[*knownDemand]int{}
	for i := range offers {
		o := &offers[i]
		d := x.find(l, o.Demand)
		x.offers[o.ID] = sentOffer{o, d, w.ns}
		if d == nil {
			continue
		}
		if isBorrowed(o.Resources) {
			x.lent(d, o)
		}
		units[d] += o.Units[0]
		d.last = append(d.last, o.SlaveID)
		if x.mayPreempt(d) { // it may take a reservation over
			x.void(o.SlaveID, 0)
		}
		for _, lower := range x.demands { // it may take a plan over and be served between two polls
			if p := lower.promise; p != nil && lower.Role == d.Role && lower.Priority < d.Priority && slices.Contains(p.slaves, o.SlaveID) {
				lower.promise = nil
			}
		}
		if held := int(o.Resources.CPUs() / d.unit.Resources.CPUs()); held < o.Units[0] {
			w.violate("D1", "%s grants %d units of %s on %s, with resources for %d", x.r.m.id, o.Units[0], d.ID, o.SlaveID, held)
		}
		if slices.ContainsFunc(x.demands, func(other *knownDemand) bool {
			return other != d && other.promise != nil && slices.Contains(other.promise.slaves, o.SlaveID)
		}) {
			w.states.reach(StateBackfilled)
		}
	}
	for _, d := range x.demands {
		n := units[d]
		if n == 0 {
			continue
		}
		if d.Gang && n != d.unit.Count {
			w.violate("D1", "%s grants %d units of gang %s, which has %d", x.r.m.id, n, d.ID, d.unit.Count)
		}
		if d.Gang && n > 1 {
			w.states.reach(StateGangGranted)
		}
		if d.promise != nil {
			w.states.reach(StatePlanServed)
			d.promise.granted = true
		}
		d.granted += n
		x.justGranted = append(x.justGranted, d)
		d.fitsSince = 0
		// A status may overtake the grant that it already counts. Its slaves are then for further units.
		if left := d.unit.Count - d.granted; left == 0 || left != d.waiting {
			d.reserved = nil
		}
	}
}

// explained notes a demand's reservation. A promise stands until a grant is accepted, whatever the
// leader announces later.
func (x *demandWatch) explained(l *link, st *offer.DemandStatus) {
	d := x.find(l, st.ID)
	if d == nil {
		return
	}
	d.preempts, d.waiting = st.State == offer.DemandPreempting, st.Waiting
	if st.State != offer.DemandPlanned && st.State != offer.DemandPreempting {
		d.reserved = nil
		return
	}
	d.reserved, d.last = st.Slaves, slices.Clone(st.Slaves)
	if st.State == offer.DemandPreempting || x.mayPreempt(d) { // it may have taken a reservation over
		for _, s := range st.Slaves {
			own := d.promise
			x.void(s, 0)
			if st.State != offer.DemandPreempting {
				d.promise = own
			}
		}
	}
	if st.Start.IsZero() || len(st.Slaves) == offer.MaxStatusItems || len(x.r.m.w.operator.calls) > 0 {
		return
	}
	if start := x.r.m.when(st.Start); d.promise == nil || d.promise.granted || start < d.promise.start+int64(time.Second) {
		d.promise = &promise{made: x.r.m.w.ns, start: start, slaves: st.Slaves, calls: x.r.m.w.operator.token}
	}
}

// reserves reports whether the leader keeps a slave for a demand.
func (x *demandWatch) reserves(s offer.SlaveID) bool {
	return x != nil && (x.mayBeKept(s) || slices.ContainsFunc(x.demands, func(d *knownDemand) bool { return slices.Contains(d.reserved, s) }))
}

// mayBeKept reports whether a slave may be reserved for a demand that this leader does not have.
func (x *demandWatch) mayBeKept(s offer.SlaveID) bool {
	return x.r.m.w.ns < x.kept[s]
}

// usable reports whether the leader may grant anything on a slave.
func usable(s *mastercore.Slave) bool {
	return s.State == mastercore.SlaveConnected && s.Active && s.Drain == nil
}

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
