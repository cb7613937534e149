package sim

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A preemptWatch is the part of a demandWatch that checks preemption (D4 and D5).
type preemptWatch struct {
	killed   map[taskKey]bool // the leader has sent a kill, for any reason; looked up
	givenUp  map[taskKey]bool // those among them whose framework asked for it; looked up
	victims  []victim         // of the current step
	returned *link            // of a slave that has registered in the current step: its kills were decided earlier
	reclaims []reclaim
}

type victim struct {
	taskKey
	demand offer.DemandID // the beneficiary that the kill names
}

// A reclaim is a preemption of one role by another.
type reclaim struct {
	by, from      string
	situation     string
	gained, spare resource.Scalar // the cpus that by was to have afterwards, and that from was left with
}

var demandID = regexp.MustCompile(`\bf\d+-d\d+\b`)

func (x *demandWatch) kills(l *link, m *message.Kill) {
	key := taskKey{m.Framework, m.Task}
	if m.Reason == offer.ReasonContainerPreempted && !x.killed[key] && l != x.returned {
		if role := roleOverLimit.FindStringSubmatch(m.Message); role != nil {
			x.checkLimitEviction(key, role[1])
		} else {
			x.victims = append(x.victims, victim{key, offer.DemandID(demandID.FindString(m.Message))})
		}
	}
	if !x.killed[key] && m.Reason == 0 {
		x.givenUp[key] = true
	}
	x.killed[key] = true
}

// stepped checks the preemptions of the step that has just ended.
func (x *demandWatch) stepped() {
	if x == nil {
		return
	}
	x.returned = nil
	granted := x.justGranted
	x.justGranted = nil
	if len(x.victims) == 0 || x.r.ended {
		return
	}
	w, v := x.r.m.w, newFleet(x.r.core.Look())
	for _, q := range v.Queue() { // a kill does not name the demand of another principal
		for i := range x.victims {
			if one := &x.victims[i]; one.demand == "" && q.State == offer.DemandPreempting &&
				slices.ContainsFunc(q.Victims, func(o offer.Victim) bool { return one.taskKey == taskKey{o.Framework, o.Task} }) {
				one.demand = q.ID
			}
		}
	}
	x.nameGranted(v, granted)
	for len(x.victims) > 0 {
		id := x.victims[0].demand
		var tasks []mastercore.Task
		for t := range v.Tasks() {
			if slices.Contains(x.victims, victim{taskKey{t.Framework, t.ID}, id}) {
				tasks = append(tasks, t)
			}
		}
		if i := slices.IndexFunc(x.demands, func(d *knownDemand) bool { return d.ID == id && x.r.office.live(d.link) }); i >= 0 {
			x.checkPreemption(v, x.demands[i], tasks)
		} else {
			w.violate("D4", "%s preempts %s for %q, which is not a waiting demand", x.r.m.id, x.victims[0].task, id)
		}
		x.victims = slices.DeleteFunc(x.victims, func(o victim) bool { return o.demand == id })
	}
}

// nameGranted finds the demands that have left the queue in the step of their kill. Such a demand starts
// on quota room that another preemption had counted on, and its victim makes up for that.
func (x *demandWatch) nameGranted(v *fleet, granted []*knownDemand) {
	for t := range v.Tasks() {
		i := slices.Index(x.victims, victim{taskKey: taskKey{t.Framework, t.ID}})
		if i < 0 {
			continue
		}
		for _, d := range granted {
			if d.Preempt && d.Role == t.Role && d.Priority > x.placement(&t).priority {
				x.victims[i].demand = d.ID
			}
		}
	}
}

// placement returns what a task was launched with.
func (x *demandWatch) placement(t *mastercore.Task) *placement {
	if p := x.r.m.w.history.placements[taskKey{t.Framework, t.ID}]; p != nil {
		return p
	}
	return &placement{}
}

// stays reports whether a task holds its resources and is not being killed.
func (x *demandWatch) stays(t *mastercore.Task) bool {
	return !t.Latest.Terminal() && t.State != offer.Unreachable && !x.killed[taskKey{t.Framework, t.ID}]
}

// endsSoon reports whether a demand may wait for a task's time limit instead of preempting it.
func (x *demandWatch) endsSoon(t *mastercore.Task) bool {
	const patience = 15 * time.Second
	p, now := x.placement(t), x.r.m.w.ns
	drift := (now - p.launched) / 20 // the clocks that measure its age may run so much too fast
	return p.deadline != 0 && p.deadline <= now+int64(patience)+drift
}

// outranksBudgets reports whether a demand has waited so long for a guarantee that budgets give way.
func (x *demandWatch) outranksBudgets(v *fleet, d *knownDemand) bool {
	for r := range v.Roles() {
		if r.Role == d.Role && len(r.Guarantee) > 0 {
			return x.r.m.w.ns-d.declared >= int64(offer.DefaultDrainDeadline)*9/10 // the leader's clock may drift
		}
	}
	return false
}

// checkPreemption checks the victims that were chosen for one demand (D4).
func (x *demandWatch) checkPreemption(v *fleet, d *knownDemand, victims []mastercore.Task) {
	w := x.r.m.w
	blame := func(t *mastercore.Task, format string, args ...any) {
		w.violate("D4", "%s preempts %s in role %s for %s in role %s, %s", x.r.m.id, t.ID, t.Role, d.ID, d.Role, fmt.Sprintf(format, args...))
	}
	d.preempts = true
	free := v.freeCPUs()
	for t := range v.Tasks() {
		if _, isUsable := free[t.Slave]; isUsable && !t.Latest.Terminal() && (!x.stays(&t) || t.Latest == offer.Killing || x.endsSoon(&t)) {
			free[t.Slave] += t.Resources.NonRevocable().CPUs()
		}
	}
	var roles []string
	for i := range victims {
		t := &victims[i]
		p := x.placement(t)
		switch {
		case t.Role == d.Role && (!d.Preempt || p.priority >= d.Priority):
			blame(t, "with priority %d against %d and Preempt %v", p.priority, d.Priority, d.Preempt)
		case t.Role != d.Role && w.preemptMode(d.Role) == offer.PreemptNone:
			blame(t, "which may not preempt")
		case !d.fits(v, free):
			blame(t, "which still would not fit")
		}
		running := 0
		for other := range v.TasksOf(t.Framework) {
			if !x.stays(&other) {
				continue
			}
			s, _ := v.Slave(other.Slave)
			runsOn := s.State == mastercore.SlaveConnected && other.Latest != offer.Killing // an earlier leader may have killed it
			if q := x.placement(&other); p.gang != "" && q.gang == p.gang && runsOn {
				blame(t, "and leaves %s of its gang", other.ID)
			} else if q.budget.Name == p.budget.Name && (other.State == offer.Running || other.Latest == offer.Running) {
				running++
			}
		}
		if t.State == offer.Running && t.Latest == offer.Running && !p.checked && running < p.budget.MinRunning && (t.Role == d.Role || !x.outranksBudgets(v, d)) {
			blame(t, "and leaves %d tasks of a budget of %d", running, p.budget.MinRunning)
		}
		if t.Role == d.Role {
			w.states.reach(StatePreemptedByPriority)
		} else if !slices.Contains(roles, t.Role) {
			roles = append(roles, t.Role)
		}
	}
	for _, role := range roles {
		x.checkReclaim(v, d, role, victims)
	}
}

// holds returns the cpus of a role and the roles below it, in offers and in tasks that stay.
func (x *demandWatch) holds(v *fleet, role string) resource.Scalar {
	cpus := offered(v.View, role).CPUs()
	within := func(r string) bool { return r == role || resource.IsDescendant(r, role) }
	for t := range v.Tasks() {
		if within(t.Role) && x.stays(&t) {
			cpus += t.Resources.NonRevocable().CPUs()
		}
	}
	for _, s := range v.slaves {
		for _, e := range s.Executors {
			if within(e.Role) {
				cpus += e.Resources.CPUs()
			}
		}
	}
	return cpus
}

// checkReclaim checks that the victim role keeps its guarantee but for one task or gang (D4), and
// that it did not itself preempt the demand's role in the same situation (D5).
func (x *demandWatch) checkReclaim(v *fleet, d *knownDemand, role string, victims []mastercore.Task) {
	w := x.r.m.w
	w.states.reach(StatePreemptedByRole)
	var taken, largest resource.Scalar
	gangs := map[string]resource.Scalar{}
	for i := range victims {
		if t := &victims[i]; t.Role == role {
			gang := cmp.Or(x.placement(t).gang, string(t.ID))
			gangs[gang] += t.Resources.NonRevocable().CPUs()
			taken, largest = taken+t.Resources.CPUs(), max(largest, gangs[gang])
		}
	}
	left := x.holds(v, role)
	// The role also has what its own preemptions are about to free, and tasks that it is killing
	// itself: it might as well have killed them a moment later.
	var coming resource.Scalar
	for t := range v.Tasks() {
		if t.Role == role && !t.Latest.Terminal() && x.givenUp[taskKey{t.Framework, t.ID}] {
			coming += t.Resources.NonRevocable().CPUs()
		}
	}
	for _, own := range x.demands {
		if own.preempts && own.Role == role {
			coming += own.unit.Resources.CPUs() * resource.Scalar(own.unit.Count-own.granted)
		}
	}
	for r := range v.Roles() {
		if guarantee := r.Guarantee.Get(resource.CPUs); r.Role == role && left+coming+largest <= guarantee {
			w.violate("D4", "%s takes %v cpus from role %s for %s and leaves it %v, below its guarantee of %v", x.r.m.id, taken, role, d.ID, left, guarantee)
		}
	}

	has, situation := x.holds(v, d.Role), x.situation(v)
	for _, earlier := range x.reclaims {
		if earlier.by == role && earlier.from == d.Role && earlier.situation == situation && left+taken <= earlier.gained && has >= earlier.spare {
			w.violate("D5", "%s preempts role %s for %s, which it had preempted for %s. Since then %s has lost nothing and %s has gained nothing more",
				x.r.m.id, role, d.Role, role, d.Role, role)
		}
	}
	x.reclaims = append(x.reclaims[max(0, len(x.reclaims)-100):], reclaim{by: d.Role, from: role, situation: situation,
		gained: has + d.unit.Resources.CPUs()*resource.Scalar(d.next()), spare: left})
}

// situation describes all that the entitlements of roles depend on.
func (x *demandWatch) situation(v *fleet) string {
	var parts []string
	for _, s := range v.slaves {
		parts = append(parts, fmt.Sprint(s.ID, usable(&s), s.Resources.CPUs()))
	}
	for r := range v.Roles() {
		parts = append(parts, fmt.Sprint(r.Role, r.Weight, r.Guarantee, r.Limit))
	}
	for t := range v.Tasks() {
		parts = append(parts, t.Role)
	}
	for o := range v.Offers() {
		parts = append(parts, o.Role)
	}
	for _, d := range x.demands {
		parts = append(parts, d.Role)
	}
	slices.Sort(parts)
	return strings.Join(slices.Compact(parts), " ")
}
