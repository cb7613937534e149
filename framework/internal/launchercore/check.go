package launchercore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meros-project/meros/offer"
)

// Check returns an error for the first invariant of the core that is violated. It is for tests.
func (c *Core) Check() error {
	waits := map[string]int{}
	slaves, named := map[offer.SlaveID]int{}, 0
	for _, u := range c.unitsBySubmission() {
		_, queued := c.queue.Get(u.queueEntry())
		if queued != (u.phase == waiting) {
			return fmt.Errorf("unit %s is %s, and in the queue: %v", u.id, phases[u.phase], queued)
		}
		if queued {
			waits[u.role]++
		}
		if _, scheduled := c.timers.Get(u.timerEntry()); scheduled != !u.timerAt.IsZero() {
			return fmt.Errorf("unit %s has an alarm at %v, and is among the alarms: %v", u.id, u.timerAt, scheduled)
		}
		for _, m := range u.members {
			if c.tasks[m.task.Task.ID] != m {
				return fmt.Errorf("task %s is not found", m.task.Task.ID)
			}
			counted := m.setIndex > 0 && m.class.set.placed[m.setIndex-1] == m
			runs := u.phase == placed && !m.ended
			if runs != counted && m.class.set.counted() {
				return fmt.Errorf("task %s runs: %v, and is counted in its set: %v", m.task.Task.ID, runs, counted)
			}
			if runs {
				slaves[m.at.Slave]++
				if m.at.Task != "" && c.liveAttempt(m.at.Task) != m {
					return fmt.Errorf("attempt %s is not found", m.at.Task)
				}
				if m.at.Task != "" && m.at.Task != m.task.Task.ID {
					named++
				}
			}
			if m.old != nil && m.old.member != m {
				return fmt.Errorf("task %s has an old attempt %s that is another's", m.task.Task.ID, m.old.at.Task)
			}
		}
	}
	if named != len(c.attempts) {
		return fmt.Errorf("%d attempts with an id of their own live, and %d are known", named, len(c.attempts))
	}
	for _, r := range c.order {
		if r.waiting != waits[r.name] {
			return fmt.Errorf("role %s counts %d units that wait, of %d", r.name, r.waiting, waits[r.name])
		}
	}
	if len(slaves) != len(c.slaves) {
		return fmt.Errorf("%d slaves have attempts, and %d are known", len(slaves), len(c.slaves))
	}
	for id, n := range slaves {
		if c.slaves[id] != n {
			return fmt.Errorf("slave %s has %d attempts, and %d are counted", id, n, c.slaves[id])
		}
	}
	return cmp.Or(c.checkOffers(), c.checkDemands(), c.checkSeats())
}

func (c *Core) checkSeats() error {
	all := &c.seats
	open, handed := 0, 0
	for _, x := range all.byID {
		handed += x.handed
		if x.open {
			open++
		}
		isFree := x.worker != nil && slices.Contains(x.worker.kind.free, x)
		if isFree != !x.freedAt.IsZero() || isFree && (!x.open || len(x.turns) > 0) {
			return fmt.Errorf("seat %s is free: %v, is open: %v, and has %d turns", x.id, isFree, x.open, len(x.turns))
		}
	}
	if open != all.open || handed != all.handed {
		return fmt.Errorf("%d seats are open with %d bytes on their way, and %d with %d are counted", open, handed, all.open, all.handed)
	}

	for _, m := range c.tasks {
		if x := all.byID[m.at.Slot]; m.isLive() && m.at.Slot != "" && (x == nil || !slices.Contains(x.turns, TurnOf(&m.at))) {
			return fmt.Errorf("attempt %s is no turn of its slot %s", m.at.Task, m.at.Slot)
		}
		if u := m.unit; u.kind != nil && (u.phase != waiting || all.kinds[u.kind.key] != u.kind) {
			return fmt.Errorf("unit %s is %s, and waits for a seat", u.id, phases[u.phase])
		}
	}
	return nil
}

func (c *Core) checkDemands() (err error) {
	all := &c.demands
	counts, plain, declared, listed := map[*demand]int{}, map[*role]int{}, 0, 0
	c.queue.Scan(func(t queueEntry) bool {
		d := t.unit.demand
		if (d != nil) != all.enabled || d != nil && all.byID[d.id] != d {
			err = fmt.Errorf("unit %s has a demand: %v, and demands are used: %v", t.unit.id, d != nil, all.enabled)
		}
		counts[d]++
		if d == nil || counts[d] > 1 {
			return err == nil
		}
		linked := 0
		for u := d.head; u != nil; u = u.next {
			linked++
		}
		if linked != d.count {
			err = fmt.Errorf("demand %s counts %d units, and %d are linked", d.id, d.count, linked)
		}
		if !d.declared && !d.plain && !d.dirty {
			err = fmt.Errorf("demand %s waits for neither grants nor plain offers", d.id)
		}
		if d.plain {
			plain[d.role]++
		}
		if d.declared {
			declared++
		}
		if d.listed() {
			listed++
		}
		return err == nil
	})
	if err != nil {
		return err
	}
	delete(counts, nil)
	if len(counts) != len(all.byID) || declared != all.declared || listed != declared+all.backlog || declared > all.size {
		return fmt.Errorf("%d demands wait (%d declared, %d listed), and %d are known (%d declared, %d in the backlog)",
			len(counts), declared, listed, len(all.byID), all.declared, all.backlog)
	}
	for _, r := range c.order {
		if r.plain != plain[r] {
			return fmt.Errorf("role %s counts %d demands that need plain offers, of %d", r.name, r.plain, plain[r])
		}
	}
	return nil
}

func (c *Core) checkOffers() error {
	n := 0
	for _, s := range c.pool.list {
		n += len(s.offers)
		if c.run == nil && s.rescinded {
			return fmt.Errorf("the offers of %s are rescinded, and in the pool", s.slave)
		}
		if c.run == nil && c.hold.unit == nil && c.pool.due.IsZero() {
			return fmt.Errorf("the offers %v are held for nobody", s.offers)
		}
	}
	if c.run == nil && n != len(c.pool.byOffer) {
		return fmt.Errorf("%d offers are in the pool, and %d are found by id", n, len(c.pool.byOffer))
	}
	return nil
}
