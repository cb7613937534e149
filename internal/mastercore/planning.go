package mastercore

import (
	"fmt"
	"slices"
	"time"

	"github.com/tidwall/btree"

	"github.com/meros-project/meros/internal/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// The rest of the core reaches the planner only through this file, demand.go and grant.go.
type planning = planner

func (c *Core) initPlanning() {
	c.planner.owners = map[offer.FrameworkID]*demander{}
	c.planner.alloc, _ = c.cfg.Allocator.(allocator.Planning)
}

func (c *Core) restorePlanning(items *registry.Items) {
	c.loadTimeLimits(items)
	c.loadUsage(items)
}

func (p *planner) setTime(moment, time.Time) {}

func (p *planner) deadline() moment {
	if p.demands == 0 {
		return 0
	}
	if p.wakeAt == 0 || p.report.due == 0 {
		return max(p.wakeAt, p.report.due)
	}
	return min(p.wakeAt, p.report.due)
}

func (p *planner) queue() *btree.Map[uint64, *QueuedDemand] { return &p.shown }

func (p *planner) waiting() int { return p.waitingUnits }

func (c *Core) observe(ev allocator.Event) allocator.Event {
	if c.planner.started {
		c.planner.observe(ev)
	}
	return ev
}

// What a timerPlanner is for.
const (
	forPass = iota
	forUsage
)

func (c *Core) planningTimer(of uint64) {
	if of == forUsage {
		c.recordUsage()
	}
	c.planner.changed()
}

func (c *Core) taskLaunched(r *running, _ uint32, _ *offer.Task) {
	if c.planner.started {
		c.planner.touch(r.sn)
		c.planner.slaves[r.sn].turnEnds = 0
	}
}

func (c *Core) plainOffered(n uint32) {
	if p := &c.planner; int(n) < len(p.slaves) && p.slaves[n].plan != nil {
		p.touch(n) // the offer uses up the plan's surplus, which a grant must not get as well
	}
}

func (c *Core) grantReturned(o *outstanding) {
	if d := o.grant.demand; !d.gone && d.waiting > 0 && d.cause == causeGranted {
		c.show(d, c.whyWaiting(d), 0)
	}
}

func (c *Core) forgetDemands(f *framework) { delete(c.planner.owners, f.info.ID) }

func (c *Core) hasDemands(id offer.FrameworkID, role string) bool {
	o := c.planner.owners[id]
	return o != nil && slices.ContainsFunc(o.list, func(d *demand) bool { return role == "" || d.client.Role == role })
}

// reclaimNote says what a demand would preempt if its role reclaimed its guarantee, and is empty if
// that would not start it.
func (c *Core) reclaimNote(d *demand) string {
	p := &c.planner
	if _, mode := c.reclaimer(d.client.Role); mode != offer.PreemptNone || d.waiting == 0 || d.parked || len(p.dirty) > 0 {
		return ""
	}
	defer func(cursor uint32, work int) { p.cursor, p.work = cursor, work }(p.cursor, p.work) // Explain changes nothing
	for _, role := range lineage(d.client.Role) {
		h := c.newSearch(d, role, claimGuarantee).run()
		if h == nil || len(h.victims) == 0 {
			continue
		}
		var names []string
		for _, slot := range h.victims {
			t := c.tasks.records.get(slot)
			names = append(names, short(string(t.id()))+" of "+string(c.frameworks.get(t.framework).info.ID))
		}
		return fmt.Sprintf("role %s is below its guarantee and does not preempt: `meros quota %s --preempt` would start demand %s by killing %s",
			role, role, short(string(d.id)), listed(names))
	}
	return ""
}

// demandNotes explains the first demands of a framework, in a role or in all.
func (c *Core) demandNotes(id offer.FrameworkID, role string) (notes []string) {
	const most = 10
	o := c.planner.owners[id]
	if o == nil {
		o = &demander{}
	}
	list := slices.DeleteFunc(slices.Clone(o.list), func(d *demand) bool { return role != "" && d.client.Role != role })
	slices.SortFunc(list, compareDemands)
	for _, d := range list[:min(len(list), most)] {
		q, _ := c.planner.shown.Get(d.number)
		notes = append(notes, fmt.Sprintf("%s in %s: demand %s %s", id, q.Role, short(string(d.id)), q.Message))
	}
	if len(list) > 0 {
		if note := c.reclaimNote(list[0]); note != "" {
			notes = append(notes, note)
		}
	}
	if len(list) > most {
		notes = append(notes, fmt.Sprintf("%s: has %d more demands", id, len(list)-most))
	}
	if pl := c.planner.main; pl != nil && pl.demand.client.Framework != id {
		notes = append(notes, fmt.Sprintf("%s kept for demand %s of %s, and only the resources that the demand does not need are offered there",
			plural(len(pl.slots), "slave"), short(string(pl.demand.id)), pl.demand.client.Framework))
	}
	return notes
}

// beingKilled returns what the tasks of a slave hold that are being killed.
func (c *Core) beingKilled(s *slave) (held resource.Resources) {
	for slot := s.tasks.head; slot != 0 && len(c.killing) > 0; {
		t := c.tasks.records.get(slot)
		if _, killed := c.killing[slot]; killed && t.has(taskHolds) {
			held = held.Add(c.tasks.resources.of(t.resources).NonShared())
		}
		slot = t.slaveNext
	}
	return held
}

// An Obstacle is what keeps a demand from starting.
type Obstacle uint8

// The obstacles.
const (
	ObstacleNone       Obstacle = iota // it is new, granted, planned or preempting: see its state
	ObstacleResources                  // too little is free
	ObstacleBooked                     // what is free is reserved, offered, or on unsuitable slaves
	ObstacleLimit                      // the quota limit of its role or of an ancestor
	ObstacleGuarantees                 // the guarantees of other roles
	ObstaclePaused                     // its framework has left grants unused
	ObstacleRecovery                   // slaves are not back after a failover
	ObstacleSize                       // it would not fit the empty cluster
)

// Obstacle returns what keeps the demand from starting.
func (q *QueuedDemand) Obstacle() Obstacle {
	switch q.cause {
	case causeResources:
		return ObstacleResources
	case causeBooked:
		return ObstacleBooked
	case causeLimit, causeOverLimit:
		return ObstacleLimit
	case causeHeadroom:
		return ObstacleGuarantees
	case causePaused:
		return ObstaclePaused
	case causeQuotaHeld, causeRecovering:
		return ObstacleRecovery
	case causeTooLarge:
		return ObstacleSize
	}
	return ObstacleNone
}
