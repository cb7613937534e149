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
