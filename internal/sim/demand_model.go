package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A demander is the part of a modelled program that declares demands instead of waiting for offers.
// Its demands have gangs, priorities, time limits, constraints and budgets, and some preempt. A task
// that does not end well is open work again and becomes part of a new demand.
type demander struct {
	waiting  []*wish
	declared int
	life     int // of the session that has been given all of waiting
}

// A wish is a demand with one shape of unit, and what its tasks will be.
type wish struct {
	offer.Demand
	runs   time.Duration
	budget offer.Budget
}

var demanderRoles = []string{"a", "b", "a", "c"}

// demandPatience is how long a program waits for a demand before it asks for single small tasks
// instead. Executors that idle for ever can keep a large unit from fitting.
const demandPatience = 20 * time.Minute

// newDemander makes the n-th framework, which is the i-th that uses demands.
func newDemander(n, i int) *program {
	p := &program{byID: map[offer.TaskID]*job{}, plain: true, demander: &demander{}}
	p.info = offer.Framework{Name: "demander", Roles: []string{demanderRoles[i%len(demanderRoles)]}, FailoverTimeout: 24 * time.Hour,
		Principal: fmt.Sprintf("p%d", n), Capabilities: offer.PartitionAware | offer.KillingState}
	return p
}

// burst returns how many tasks arrive at once. Every third arrival brings up to one for each slave,
// unless the backlog is long.
func (p *program) burst(w *World) int {
	if p.open() > 2*len(w.slaves) || !w.chance(1.0/3) {
		return 0
	}
	return 1 + w.random.IntN(len(w.slaves))
}

// resubscribed gives a new session the demands. A session that lives sends them again by itself.
func (p *program) resubscribed(f *framework) {
	d := p.demander
	f.call(&message.Suppress{})
	if d.life != f.life {
		d.life = f.life
		for _, x := range slices.Clone(d.waiting) {
			x.declare(f)
		}
	}
	p.declareOpen(f, false)
}

func (x *wish) declare(f *framework) {
	d := x.Demand
	d.Units = slices.Clone(d.Units) // the program counts down in its own
	f.call(&message.Demands{Declare: []offer.Demand{d}})
}

// declareOpen declares demands for the open work that none covers yet.
func (p *program) declareOpen(f *framework, modest bool) {
	d, w := p.demander, f.w
	for f.alive && !f.ended && d.life == f.life {
		open := p.open()
		for _, x := range d.waiting {
			open -= x.Count()
		}
		if open <= 0 {
			return
		}
		d.declared++
		x := drawWish(w, offer.DemandID(fmt.Sprintf("%s-d%d", f.id, d.declared)), open, modest)
		d.waiting = append(d.waiting, x)
		x.declare(f)
		w.after(demandPatience, func() { p.giveUp(f, x.ID) })
	}
}

// drawWish draws a demand for at most open tasks. A modest one fits wherever one cpu is free.
func drawWish(w *World, id offer.DemandID, open int, modest bool) *wish {
	gap := w.cfg.Trouble / time.Duration(max(w.cfg.Tasks, 1))
	x := &wish{Demand: offer.Demand{ID: id, Units: []offer.Unit{{Resources: need, Count: open}}},
		runs: w.between(time.Second, min(max(16*gap, 2*time.Minute), 8*time.Minute))}
	if modest {
		return x
	}
	u := &x.Units[0]
	u.Count = min(open, len(w.slaves))
	cpus := []int{1, 1, 2, 3}[w.random.IntN(4)]
	u.Resources = resource.Must(fmt.Sprintf("cpus:%d;mem:%d", cpus, 256*cpus))
	x.Gang, x.Preempt, x.Priority = w.chance(0.5), w.chance(0.3), w.random.IntN(3)
	if w.cfg.NoPreemption {
		x.Preempt, x.Priority = false, 0
	}
	x.Placement = offer.Placement(w.random.IntN(2))
	if w.chance(0.8) {
		x.MaxDuration = x.runs + 5*time.Second
		if w.chance(0.05) {
			x.runs *= 2 // it outlives what it has stated
		}
	} else {
		x.Endless = w.chance(0.3) // a service, which crashes in the end
	}
	switch w.random.IntN(10) {
	case 0:
		u.Constraints = []offer.Constraint{{Attribute: "rack", Op: offer.NotEquals, Value: "r1"}}
	case 5:
		if len(w.slaves) > 2 { // the other pool
			u.Constraints = []offer.Constraint{{Attribute: "rack", Op: offer.Equals, Value: "r1"}}
		}
	case 1:
		u.Spread = []offer.Spread{{Of: offer.OfHostname, Max: 1}}
	case 2, 3, 4:
		x.budget = offer.Budget{Name: string(id), MinRunning: 1 + w.random.IntN(u.Count)}
	}
	if w.cfg.LendHistory > 0 && !x.Gang && !x.Endless {
		x.Borrow = w.chance(0.7)
	}
	if w.cfg.Patient && !x.Gang && !x.Endless {
		x.Patient = w.chance(0.5)
	}
	return x
}

func (d *demander) find(id offer.DemandID) *wish {
	if i := slices.IndexFunc(d.waiting, func(x *wish) bool { return x.ID == id }); i >= 0 {
		return d.waiting[i]
	}
	return nil
}

func (d *demander) forget(id offer.DemandID) {
	d.waiting = slices.DeleteFunc(d.waiting, func(x *wish) bool { return x.ID == id })
}

// giveUp replaces a demand that still waits by a modest one.
func (p *program) giveUp(f *framework, id offer.DemandID) {
	if p.demander.find(id) == nil {
		return
	}
	p.demander.forget(id)
	if !f.ended {
		f.call(&message.Demands{Withdraw: []offer.DemandID{id}})
		p.declareOpen(f, true)
	}
}

// explained handles the master's explanations.
func (p *program) explained(f *framework, statuses []offer.DemandStatus) {
	for _, st := range statuses {
		switch st.State {
		case offer.DemandRefused:
			f.w.violate("D2", "%s's valid demand %s is refused: %s", f.id, st.ID, st.Message)
		case offer.DemandInfeasible:
			f.w.after(3*time.Minute, func() { p.giveUp(f, st.ID) })
		}
	}
}

// granted answers the offers of one message. The grants of one demand are answered alike. Under
// faults the program now and then sits on them or declines them.
func (p *program) granted(f *framework, offers []offer.Offer) {
	w, life := f.w, f.life
	for len(offers) > 0 && f.life == life {
		var grants []offer.Offer
		id := offers[0].Demand
		offers = slices.DeleteFunc(slices.Clone(offers), func(o offer.Offer) bool {
			if o.Demand == id {
				grants = append(grants, o)
			}
			return o.Demand == id
		})
		switch {
		case !w.calm && w.swarm.slowUser > 0 && w.chance(0.05):
			w.after(w.mostly(time.Second, 3*time.Minute), func() {
				if f.life == life {
					p.launchOn(f, grants)
				}
			})
		case !w.calm && w.chance(0.02):
			declineGrants(f, grants)
		default:
			p.launchOn(f, grants)
		}
	}
}

// grantFilter is how long a declined slave is kept from a demand.
const grantFilter = 5 * time.Second

func declineGrants(f *framework, grants []offer.Offer) {
	ids := make([]offer.OfferID, len(grants))
	for i := range grants {
		ids[i] = grants[i].ID
	}
	f.call(&message.Decline{Offers: ids, Filter: offer.Filter{Refuse: grantFilter}})
}

// launchOn launches a task for each unit of the grants of one demand.
func (p *program) launchOn(f *framework, grants []offer.Offer) {
	life, id := f.life, grants[0].Demand
	x := p.demander.find(id)
	for ; x != nil && x.Count() > 0 && len(grants) > 0 && f.life == life; grants = grants[1:] {
		o, u := &grants[0], &x.Units[0]
		tasks := make([]offer.Task, min(o.Units[0], u.Count))
		u.Count -= len(tasks)
		for i := range tasks {
			t := p.task(f, o, u.Resources)
			if isBorrowed(o.Resources) {
				t.Resources = offer.AsLoan(u.Resources)
			}
			t.Priority, t.Budget, t.MaxCompletion, t.Endless = x.Priority, x.budget, x.MaxDuration, x.Endless
			t.Command = &offer.Command{Value: timedCommand, Arguments: []string{x.runs.String()}}
			if x.Gang {
				t.Gang = string(id)
			}
			tasks[i] = t
		}
		if x.Gang || x.Count() == 0 { // a crash from here on leaves the rest of a gang as open work
			p.demander.forget(id)
		}
		p.accepted = &message.Accept{Last: true, Offers: []offer.OfferID{o.ID}, Operations: []offer.Operation{offer.Launch(tasks...)}}
		f.call(p.accepted)
	}
	if len(grants) > 0 && f.life == life {
		declineGrants(f, grants)
	}
	// Accepting a rescinded grant takes nothing off the demand, and a repeated message may bring it back.
	if id != "" && f.life == life && p.demander.find(id) == nil {
		f.call(&message.Demands{Withdraw: []offer.DemandID{id}})
	}
}

// timedCommand is that of a demander's task, whose argument says how long it runs.
const timedCommand = "timed"

// runs says how long a task runs and how it ends.
func (w *World) runs(task *offer.Task) (time.Duration, offer.Exit) {
	if c := task.Command; w.cfg.Demanders > 0 && c != nil && c.Value == timedCommand {
		d, _ := time.ParseDuration(c.Arguments[0]) // written by launchOn
		return d, offer.Exit{}
	}
	return w.cfg.Runs(w.random, task)
}

// entitle gives the demanders' roles guarantees, and lets them preempt as the seed says. A role's
// mode is the same in every round.
func (o *operator) entitle() {
	w := o.w
	if w.calm || w.cfg.Demanders == 0 {
		return
	}
	w.after(w.between(20*time.Second, max(w.cfg.Trouble/2, time.Minute)), func() {
		if w.log.leader != nil && !w.calm {
			for _, role := range []string{"a", "b", "c"} {
				o.ask(message.Operate{Verb: message.VerbSetPreempt, Role: role, Preempt: w.preemptMode(role)})
				if cpus := w.random.IntN(2*len(w.slaves)) - len(w.slaves)/2; cpus > 0 && w.log.leader != nil {
					o.setQuota(message.Operate{Role: role, Guarantee: resource.Quantities{{Name: resource.CPUs, Amount: resource.Units(int64(cpus))}}})
				}
			}
		}
	})
}

// preemptMode is what the operator of a world with demanders asks for a role.
func (w *World) preemptMode(role string) offer.PreemptMode {
	i := slices.Index([]string{"a", "b", "c"}, role)
	if i < 0 || w.cfg.NoPreemption || w.cfg.Seed%11 < 4 {
		return offer.PreemptNone
	}
	return offer.PreemptMode(rand.NewPCG(w.cfg.Seed, uint64(i)).Uint64() % 3)
}
