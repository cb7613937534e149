package controllercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

// probeEvery is shorter than Settled, so that a copy's slave is probed before the copy counts.
const probeEvery = time.Second

// liveness knows which slaves have lost their connection to the master. Their tasks look ready until the
// master marks them unreachable, which may take minutes, and an update must not count on such a copy.
type liveness struct {
	objects ordered.Map[string, *object] // whose last pass was Result.Replacing
	silent  []offer.SlaveID              // sorted
	timer   *timer
	asking  bool
}

func (c *Core) setReplacing(o *object, replacing bool) {
	if !replacing {
		c.liveness.objects.Delete(o.name)
		return
	}
	c.liveness.objects.Set(o.name, o)
	c.probeLater()
}

func (c *Core) probeLater() {
	if l := &c.liveness; l.timer == nil && !l.asking {
		c.setTimer(&l.timer, probeEvery, c.probeSlaves)
	}
}

func (c *Core) probeSlaves() {
	var slaves []offer.SlaveID
	for _, o := range c.liveness.objects.Values() {
		for _, t := range o.tasks.Values() {
			if t.ready() {
				slaves = append(slaves, t.Members[0].At.Slave)
			}
		}
	}
	if len(slaves) == 0 {
		c.setSilent(nil)
		return
	}

	slices.Sort(slaves)
	c.liveness.asking = true
	c.effect(ProbeSlaves(slices.Compact(slaves)))
}

func (c *Core) handleSlavesProbed(ev SlavesProbed) {
	connected := slices.Sorted(slices.Values(ev.Connected))
	var silent []offer.SlaveID
	for _, slave := range ev.Asked {
		if _, found := slices.BinarySearch(connected, slave); !found {
			silent = append(silent, slave)
		}
	}

	c.setSilent(silent)
	c.liveness.asking = false
	c.probeLater()
}

func (c *Core) setSilent(slaves []offer.SlaveID) {
	if slices.Equal(slaves, c.liveness.silent) {
		return
	}
	c.liveness.silent = slaves
	for _, o := range c.liveness.objects.Values() {
		c.schedulePass(o)
	}
}

func (c *Core) onSilentSlave(t *task) bool {
	_, silent := slices.BinarySearch(c.liveness.silent, t.Members[0].At.Slave)
	return silent
}
