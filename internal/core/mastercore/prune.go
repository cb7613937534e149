package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// prune lets the registry forget slaves that have been unreachable or gone for long, and beyond
// Config.PruneCount of them those that were admitted first. It says nothing about their tasks, and
// an unreachable slave may still return.
func (c *Core) prune() {
	c.timers.set(timerPrune, 0, c.in(c.cfg.PruneInterval))
	if c.restored.active() {
		return
	}
	var ids []offer.SlaveID
	var numbers []uint32
	count := 0
	for n, s := range c.slaves.backward() {
		if !c.mayPrune(s) {
			continue
		}
		count++
		if count > c.cfg.PruneCount || s.since.Before(c.running.Cutoff(c.pruneAge(s))) {
			ids, numbers = append(ids, s.info.ID), append(numbers, n)
			if len(ids) == registry.MaxPrune {
				break
			}
		}
	}
	if len(ids) > 0 {
		for _, n := range numbers {
			c.slaves.mut(n).busy = true
		}
		c.propose(&pruned{numbers}, &registry.PruneSlaves{IDs: ids})
	}
}

// mayPrune keeps a slave with volumes listed until an operator gives up its data, and one with a
// lease until its framework has been told of the lease's end.
func (c *Core) mayPrune(s *slave) bool {
	switch {
	case s.busy || s.since.IsZero():
		return false
	case s.state == slaveUnreachable:
		return !s.holdsMachine() && !s.mayHaveVolumes() && c.firstLeaseExpiry(s) == 0
	}
	return s.state == slaveGone
}

// pruneAge returns how long an unreachable or gone slave stays in the registry.
func (c *Core) pruneAge(s *slave) time.Duration {
	if s.state == slaveGone && planner.InPool(&s.info) {
		return min(c.cfg.PruneAge, poolPruneAge)
	}
	if s.mayPruneEarly() {
		return min(c.cfg.PruneAge, c.cfg.EphemeralPruneAge)
	}
	return c.cfg.PruneAge
}

// pruned is the continuation of pruning these slaves.
type pruned struct{ numbers []uint32 }

func (p *pruned) committed(c *Core, results []registry.Result) {
	for _, n := range p.numbers {
		s := c.slaves.mut(n)
		s.busy = false
		if results[0].Err == nil {
			c.forgetSlave(n, s)
		}
		c.resumeSlave(n)
	}
}

func (c *Core) forgetSlave(n uint32, s *slave) {
	c.note(Note{Event: "slave pruned", Slave: s.info.ID})
	for s.tasks.head != 0 {
		c.forgetTask(s.tasks.head)
	}
	if s.state == slaveGone {
		c.prunedGone.add(n)
	} else {
		c.setStateOut(n, s)
	}
	c.answerDeferred(s)
	*s = slave{state: s.state, extra: s.extra.deferredOnly()}
}

// forgetTask keeps a task among the ended ones only if it has ended. It would count as unreachable there.
func (c *Core) forgetTask(slot uint32) {
	c.finishTask(slot)
	if t := c.tasks.records.get(slot); t.has(taskDone) && !t.latest.Terminal() {
		c.tasks.cut(&c.frameworks.mut(t.framework).ended, byOwner, slot)
		c.tasks.drop(slot)
	}
}

// goneSlaves has the numbers of the gone slaves that were pruned, ascending. Like the registry, it
// forgets the lowest beyond registry.MaxGone.
type goneSlaves []uint32

func (g goneSlaves) has(n uint32) bool {
	_, found := slices.BinarySearch(g, n)
	return found
}

func (g *goneSlaves) add(n uint32) {
	if i, found := slices.BinarySearch(*g, n); !found {
		*g = slices.Insert(*g, i, n)
	}
	if len(*g) > registry.MaxGone {
		*g = (*g)[1:]
	}
}

// slaveNumbered is slaves.mut for a number from outside, which may be that of a pruned gone slave.
func (c *Core) slaveNumbered(n uint32) *slave {
	s := c.slaves.mut(n)
	if s.state == slaveAbsent && c.prunedGone.has(n) {
		s.state = slaveGone
	}
	return s
}
