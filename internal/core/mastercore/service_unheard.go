package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// A slave is unheard if it became unreachable before it reported its tasks to this leader, as does
// the slave of a leader that died. Only the clients know its endpoints. The leader names such slaves,
// and the clients keep the fallbacks that the leader cannot publish.

const (
	// maxUnheard bounds the list, which is part of every full copy.
	maxUnheard = 256
	// unheardStep lets slaves that were given up together expire together, with one full copy.
	unheardStep = moment(10 * time.Second)
	// returnBatch lets the slaves that return to a large cluster share one full copy.
	returnBatch = 5 * time.Second
)

// addUnheard makes a slave unheard for what is left of fallbackTime.
func (c *Core) addUnheard(id offer.SlaveID, unreachableFor time.Duration) {
	sv := &c.services
	left := fallbackTime - max(unreachableFor, 0)
	if left <= 0 || len(sv.unheard) == maxUnheard || slices.Contains(sv.unheard, id) {
		return
	}

	sv.unheard = append(slices.Clip(sv.unheard), id)
	n, _ := registry.SlaveNumber(id)
	end := c.in(left)
	c.timers.set(timerUnheard, uint64(n), max(end-end%unheardStep, c.tick))
}

// trackUnheard is called before a slave's state changes.
func (c *Core) trackUnheard(s *slave, to slaveState) {
	switch {
	case to == slaveUnreachable && s.state == slaveRecovering:
		c.addUnheard(s.info.ID, 0)
	case to == slaveRegistered:
		c.endUnheardOnReturn(s.info.ID)
	case to == slaveGone || to == slaveAbsent:
		c.endUnheard(s.info.ID)
	}
}

// endUnheard has the clients drop a slave's endpoints, if it is unheard.
func (c *Core) endUnheard(id offer.SlaveID) {
	if c.dropUnheard(id) {
		c.sendFullCopies()
	}
}

// endUnheardOnReturn has the clients drop the endpoints that a returning slave has not reported. Only a
// full copy does that, because the leader never knew them.
func (c *Core) endUnheardOnReturn(id offer.SlaveID) {
	if !c.dropUnheard(id) {
		return
	}

	sv := &c.services
	switch {
	case len(sv.unheard) == 0 || c.counts.admitted <= maxFullCopies:
		c.sendFullCopies()
	case !sv.batchesReturns:
		sv.batchesReturns = true
		c.timers.set(timerReturnBatch, 0, c.in(returnBatch))
	}
}

func (c *Core) endReturnBatch() {
	c.services.batchesReturns = false
	c.sendFullCopies()
}

func (c *Core) dropUnheard(id offer.SlaveID) (dropped bool) {
	sv := &c.services
	i := slices.Index(sv.unheard, id)
	if i >= 0 {
		sv.unheard = slices.Concat(sv.unheard[:i], sv.unheard[i+1:])
	}
	return i >= 0
}

// UnheardSlaves returns the unreachable slaves that may have endpoints which this leader lacks. The
// caller must not change the list.
func (v *viewData) UnheardSlaves() []offer.SlaveID { return v.unheard }
