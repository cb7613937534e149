package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/poolnames"
	"github.com/meros-project/meros/internal/core/masterevent"
	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// poolPruneAge replaces Config.PruneAge for the gone slaves of pools, which come and go by the thousand.
const poolPruneAge = 24 * time.Hour

// overheadSamples bounds the slaves outside pools whose tasks a survey reads.
const overheadSamples = 8

// reclaimedCode is the problem of a slave whose machine is about to be taken back.
const reclaimedCode = "slave-reclaimed"

// A Survey is what pools decide by: the queue and their slaves at one moment. It shares nothing that
// changes.
type Survey struct {
	*planner.Forecast
	// PoolSlaves are the slaves that name a machine of a pool and are not gone, oldest first.
	PoolSlaves []PoolSlave
	// Recovering is true while some slaves have not registered with this leader.
	Recovering bool
	// Overhead is the least that tasks which run on every slave take of some slaves outside pools.
	Overhead resource.Resources
}

// A PoolSlave is one slave of a Survey.
type PoolSlave struct {
	ID            offer.SlaveID
	Pool, Machine string
	// Size is its resources without dynamic reservations.
	Size resource.Resources
	// Support is known while it is Present.
	Support offer.Support
	// Present is true while it is connected and answers, and Lost once it is unreachable.
	Present, Lost bool
	// Inactive is true if it is deactivated or drained, and Draining in the latter case.
	Inactive, Draining bool
	// Unfit is true while its self-check keeps work away, and Reclaimed if it has had notice of its
	// machine's end.
	Unfit, Reclaimed bool
	// Work counts its tasks, executors and operations, except tasks that run on every slave.
	Work int
	// Overhead is the scalars that tasks which run on every slave take.
	Overhead resource.Resources
	// Reserved is true if it has a persistent volume or a dynamic reservation.
	Reserved bool
}

// Survey looks at the queue as it will be after d. The known slaves count as those of pools even if
// they have lost their attributes. It must be called on Step's goroutine, and changes nothing.
func (c *Core) Survey(d time.Duration, known map[offer.SlaveID]bool) *Survey {
	var roles []string
	c.roles.Scan(func(name string, _ *registry.RoleRecord) bool {
		roles = append(roles, name)
		return true
	})

	out := &Survey{Forecast: c.planner.Forecast(d, roles), Recovering: c.counts.recovering > 0}
	v := c.look()
	sampled := 0
	for _, s := range c.slaves.all() {
		switch {
		case !s.exists():
		case planner.InPool(&s.info) || known[s.info.ID]:
			out.PoolSlaves = append(out.PoolSlaves, c.poolSlave(v, s))
		case sampled < overheadSamples && s.offerable():
			overhead := c.poolSlave(v, s).Overhead
			if sampled > 0 {
				overhead = overhead.Intersect(out.Overhead)
			}
			out.Overhead = overhead
			sampled++
		}
	}
	return out
}

func isPlainScalar(e resource.Resource) bool {
	return e.Type == resource.ScalarType && !e.Reserved() && !e.Revocable
}

func (c *Core) poolSlave(v *viewData, s *slave) PoolSlave {
	out := PoolSlave{ID: s.info.ID, Present: s.acceptsMessages() && !s.silent, Lost: s.state == slaveUnreachable, Inactive: s.inactive,
		Support: c.support(s), Draining: s.drain != nil, Unfit: s.unfit(), Work: len(s.executors) + len(s.orphans) + len(s.operations),
		Reclaimed: slices.ContainsFunc(s.problems, func(p offer.Problem) bool { return p.Code == reclaimedCode })}
	for _, a := range s.info.Attributes {
		switch a.Name {
		case poolnames.Pool:
			out.Pool = a.Text
		case poolnames.Machine:
			out.Machine = a.Text
		}
	}
	out.Size = s.info.Resources.Filter(func(e resource.Resource) bool {
		kept := isVolumeOrReservation(e)
		out.Reserved = out.Reserved || kept
		return !kept && !e.Revocable
	})
	for slot := s.tasks.head; slot != 0; slot = v.tasks.get(slot).inSlave.next {
		t := v.tasks.get(slot)
		_, _, _, labels, _ := t.describe(&v.labels)
		if !slices.ContainsFunc(labels, func(l resource.Label) bool { return l.Key == poolnames.EverySlave && l.Value == "true" }) {
			out.Work++
		} else if t.has(taskHolds) {
			out.Overhead = out.Overhead.Add(c.tasks.resources.of(t.resources).Filter(isPlainScalar))
		}
	}
	return out
}

func (c *Core) supplied(ev masterevent.Supplied) {
	for _, s := range ev.Demands {
		c.planner.Supply(s.Demand, s.Text, s.Coming)
	}
}

// poolMarks returns the attribute by which a gone slave is still known as a pool's, or nil.
func poolMarks(s *offer.Slave) []offer.Attribute {
	if i := slices.IndexFunc(s.Attributes, func(a offer.Attribute) bool { return a.Name == poolnames.Machine }); i >= 0 {
		return []offer.Attribute{s.Attributes[i]}
	}
	return nil
}

// holdsMachine reports whether the slave must not be pruned. Its pool would take it for gone, and
// delete the machine with its disk.
func (s *slave) holdsMachine() bool { return s.state == slaveUnreachable && planner.InPool(&s.info) }
