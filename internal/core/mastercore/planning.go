package mastercore

import (
	"time"

	"github.com/meros-project/meros/internal/base/invariant"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// planning holds the planner, and the state that the core keeps for it.
type planning struct {
	staleBudgets staleSlaves

	*planner.Planner
	alloc           allocator.Planning // nil if the allocator cannot plan; no demand is taken then
	preemptingRoles int                // roles with a preempt mode
	times           timeLimits
	usage           roleUsage
	saved           savedPlans
	pending         []pendingOffers

	maturedUpTo         uint64 // offers up to this number have matured, or have a timer for it
	nextContentionCheck moment // zero if no timer is set
	contentionCursor    uint64 // the number of the offer at which checkContention resumes
}

// The purposes of a timerPlanner.
const (
	forUsage = iota
	forPlans
)

func (c *Core) initPlanning() {
	p := &c.planner
	p.times = ordered.NewMap[string, offer.TimeLimits]()
	p.usage.store = newUsageStore()
	p.alloc, _ = c.cfg.Allocator.(allocator.Planning)
	p.Planner = planner.New(planner.Config{Allocator: p.alloc, Cluster: &planCluster{c}, OverdueAfter: c.cfg.OverdueAfter,
		MaxYield: c.cfg.MaxYield, KeepFor: c.cfg.KeepRoomFor, KeepOffers: c.cfg.OfferTimeout < 0, MinRefuse: c.cfg.MinRefuse,
		PassDepth: c.cfg.PassDepth})
	p.setTime(c.tick, c.now)
}

// restorePlanning takes over what earlier leaders have committed. Slaves and frameworks must be
// loaded first.
func (c *Core) restorePlanning(items *registry.Items) {
	c.loadTimeLimits(items)
	c.loadUsage(items)
	c.loadPlans(items)
}

func (p *planning) setTime(tick moment, now time.Time) { p.SetTime(time.Duration(tick), now) }

func (p *planning) changed() { p.Changed() }

func (p *planning) deadline() moment { return moment(p.Deadline()) }

// busy reports whether the planner wants a Tick at once.
func (p *planning) busy(now moment) bool { return p.deadline() == now }

func (p *planning) queue() ordered.Map[uint64, *QueuedDemand] { return p.Queue() }

func (p *planning) waiting() int { return p.WaitingUnits() }

// runPlanner does a bounded part of a pass, and reports whether plain offers may be made now.
func (c *Core) runPlanner() bool {
	open := c.planner.Run()
	c.sendGrants()
	c.watchPlans()
	return open
}

// observe shows the planner an event for the allocator, and returns the event to apply.
func (c *Core) observe(ev allocator.Event) allocator.Event {
	c.planner.Observe(ev)
	if set, ok := ev.(allocator.RoleSet); ok && c.planner.alloc != nil {
		set.Lend = c.role(set.Role).Preempt != offer.PreemptNone
		return set
	}
	return ev
}

func (c *Core) handlePlanningTimer(of uint64) {
	switch of {
	case forUsage:
		c.recordUsage()
		if c.cfg.FairShareHalfLife > 0 {
			c.planner.Changed()
		}
	case forPlans:
		c.savePlans()
	}
}

func (c *Core) taskLaunched(r *acceptState, slot uint32, t *offer.Task) {
	if lost := c.planner.Launched(r.slaveNum, r.frameworkNum, r.role, r.slave.firm(t.Resources)); lost > 0 {
		c.ensurePlanInfo(slot).preemptedRuntime = lost
	}
	if t.Endless {
		c.ensurePlanInfo(slot).keptUntil = r.keptUntil
	}
}

func (c *Core) plainOffered(slave uint32) { c.planner.Offered(slave) }

// checkPlanner verifies D0: the planner's counts, queues and plans agree with demands, offers and
// tasks.
func (c *Core) checkPlanner() error {
	err := c.planner.Check(func(yield func(offer.FrameworkID, []string) bool) {
		for _, f := range c.frameworks.all() {
			var roles []string
			if f.conn != 0 {
				roles = f.info.Roles
			}
			if !yield(f.info.ID, roles) {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	return c.checkPlanInfos()
}

func (c *Core) checkPlanInfos() error {
	for slot, x := range c.planInfos { // in any order
		t := c.tasks.records.get(slot)
		if !t.has(taskLive) {
			return invariant.Violated("D0", "task %s has ended and still has terms", t.id())
		}
		for _, m := range [...]membership{x.gang, x.budget} {
			if m.set != nil && (c.sets[m.set.key] != m.set || m.set.slots[m.index] != slot) {
				return invariant.Violated("D0", "task %s is not listed in its gang or budget", t.id())
			}
		}
	}
	return nil
}
