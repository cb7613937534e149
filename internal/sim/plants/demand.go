package plants

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// Bugs of planning and preemption.
var demandPlants = []func() *sim.Plant{gangInParts, demandLost, backfillUnchecked, preemptsUnasked, preemptsInVain, budgetIgnored, gangSplit,
	sharesAlternate, withdrawalLost, roomKeptTooLong}

// misreads changes the demands that masters hear; false swallows one.
func misreads(name, rules string, change func(d *offer.Demand) bool) *sim.Plant {
	p := masterHears(name, rules, func(_ string, r *mastercore.Received) bool {
		if m, is := r.Message.(*message.Demands); is {
			changed := &message.Demands{Withdraw: m.Withdraw, Budgets: m.Budgets}
			for _, d := range m.Declare {
				d.Units = slices.Clone(d.Units)
				if change(&d) {
					changed.Declare = append(changed.Declare, d)
				}
			}
			r.Message = changed
		}
		return true
	})
	p.Demands = true
	return p
}

// changedTasks returns a copy of tasks with a change applied to each.
func changedTasks(tasks []offer.Task, change func(t *offer.Task)) []offer.Task {
	tasks = slices.Clone(tasks)
	for i := range tasks {
		change(&tasks[i])
	}
	return tasks
}

// misreadsTasks changes the tasks of the accepts that masters hear.
func misreadsTasks(name, rules string, change func(t *offer.Task)) *sim.Plant {
	p := masterHears(name, rules, func(_ string, r *mastercore.Received) bool {
		if m, is := r.Message.(*message.Accept); is {
			changed := *m
			changed.Operations = slices.Clone(m.Operations)
			for i := range changed.Operations {
				changed.Operations[i].Tasks = changedTasks(changed.Operations[i].Tasks, change)
			}
			r.Message = &changed
		}
		return true
	})
	p.Demands = true
	return p
}

// gangInParts grants a gang like any other demand.
func gangInParts() *sim.Plant {
	return misreads("gang-in-parts", "D1", func(d *offer.Demand) bool {
		d.Gang = false
		return true
	})
}

// demandLost forgets every tenth demand.
func demandLost() *sim.Plant {
	n := 0
	return misreads("demand-lost", "D2", func(*offer.Demand) bool {
		n++
		return n%10 != 0
	})
}

// roomKeptTooLong keeps a service's room beyond the minute that D2 excuses.
func roomKeptTooLong() *sim.Plant {
	return &sim.Plant{Name: "room-kept-too-long", Rules: "D2", Demands: true, Master: func(c *mastercore.Config) {
		c.KeepRoomFor = 5 * time.Minute
	}}
}

// withdrawalLost keeps the demands that frameworks withdraw.
func withdrawalLost() *sim.Plant {
	p := masterHears("withdrawal-lost", "D6", func(_ string, r *mastercore.Received) bool {
		if m, is := r.Message.(*message.Demands); is {
			r.Message = &message.Demands{Declare: m.Declare, Budgets: m.Budgets}
		}
		return true
	})
	p.Demands = true
	return p
}

// backfillUnchecked backfills demands of unknown duration as if they were short, and lets them run.
func backfillUnchecked() *sim.Plant {
	const assumed = time.Second
	p := misreads("backfill-unchecked", "D3", func(d *offer.Demand) bool {
		d.MaxDuration = max(d.MaxDuration, assumed)
		return true
	})
	p.MasterEffects = masterSays(p.Name, p.Rules, func(_ string, s mastercore.Send) []mastercore.Send {
		if m, is := s.Message.(*message.Launch); is {
			changed := *m
			changed.Tasks = changedTasks(m.Tasks, func(t *offer.Task) {
				if t.MaxCompletion == assumed {
					t.MaxCompletion = 0
				}
			})
			s.Message = &changed
		}
		return []mastercore.Send{s}
	}).MasterEffects
	return p
}

// preemptsUnasked lets every demand preempt.
func preemptsUnasked() *sim.Plant {
	return misreads("preempts-unasked", "D4", func(d *offer.Demand) bool {
		d.Preempt = true
		return true
	})
}

// preemptsInVain makes room for only one unit of a gang.
func preemptsInVain() *sim.Plant {
	return misreads("preempts-in-vain", "D4", func(d *offer.Demand) bool {
		if d.Preempt && d.Gang && d.Units[0].Count > 2 {
			d.Units[0].Count = 1
		}
		return true
	})
}

func budgetIgnored() *sim.Plant {
	return misreadsTasks("budget-ignored", "D4", func(t *offer.Task) { t.Budget = offer.Budget{} })
}

// gangSplit preempts the members of a gang one by one.
func gangSplit() *sim.Plant {
	return misreadsTasks("gang-split", "D4", func(t *offer.Task) { t.Gang = string(t.ID) })
}

// A misreporter is an allocator that misreports the usage of roles.
type misreporter struct {
	*allocator.Hierarchical
	now    time.Time
	change func(now time.Time, role string, u *allocator.Usage)
}

// Apply implements allocator.Allocator.
func (m *misreporter) Apply(now time.Time, ev allocator.Event) error {
	m.now = now
	return m.Hierarchical.Apply(now, ev)
}

// Usage implements allocator.Planning.
func (m *misreporter) Usage(role string) allocator.Usage {
	u := m.Hierarchical.Usage(role)
	m.change(m.now, role, &u)
	return u
}

func misreports(name, rules string, change func(now time.Time, role string, u *allocator.Usage)) *sim.Plant {
	return &sim.Plant{Name: name, Rules: rules, Demands: true, Master: func(c *mastercore.Config) {
		m := &misreporter{change: change}
		m.Hierarchical, _ = c.Allocator.(*allocator.Hierarchical)
		c.Allocator = m
	}}
}

// sharesAlternate gives the whole cluster as its fair share to one role after the other.
func sharesAlternate() *sim.Plant {
	return misreports("shares-alternate", "D5", func(now time.Time, role string, u *allocator.Usage) {
		u.FairShare = 0
		if role == []string{"a", "b"}[now.Minute()/6%2] {
			u.FairShare = 1
		}
	})
}
