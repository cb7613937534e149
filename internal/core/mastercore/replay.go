package mastercore

import (
	"maps"
	"slices"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// StateTypes returns a value of each concrete type that an interface in a Core may hold:
// continuations, jobs, proposed commands and the allocator. With Core itself, they are all that
// internal/storage/memimage needs to save a Core and resume it with the same decisions. Only the values'
// types matter.
func StateTypes() []any {
	return []any{
		ordered.NewMap[string, *registry.RoleRecord](), ordered.NewMap[uint64, struct{}](),
		ordered.NewMap[uint64, *outstanding](), ordered.NewMap[uint64, *QueuedDemand](),
		ordered.NewMap[string, *listing](), ordered.NewMap[portKey, []portClaim](),
		ordered.NewMap[ConnID, *follower](), ordered.NewMap[string, []message.EndpointChange](),
		ordered.NewMap[offer.SlaveID, message.Guard](), ordered.NewMap[string, offer.TimeLimits](),
		ordered.NewMap[string, usageRecord](), ordered.NewMap[string, bool](), ordered.NewMap[ConnID, *filteringSlave](),
		ordered.NewSet[ConnID](), ordered.NewSet[offer.SlaveID](), ordered.NewSet[string](),

		&allocator.Hierarchical{},

		&admission{}, &countDownWritten{}, &drainedGone{}, &frameworkUpdate{}, &pruned{}, &readmission{}, &resubscription{}, &frameworkRemoval{}, &roleChange{},
		&slaveChange{}, &slaveRemoval{}, &subscription{}, &unreachable{}, &leaderCheck{}, &storeCall{}, &preemptChange{},
		&quotasChange{}, &timeLimitsChange{}, &usageWritten{}, &plansWritten{}, &planCluster{}, &scheduleChange{}, &absencesRecorded{}, &portHoldersWritten{}, &vacated{},
		&resumption{}, &adoption{}, &slaveIDWaitEnded{},

		&activateEffect{}, &drainEffect{}, &goneEffect{}, &drainedEffect{}, &expiryWritten{},

		&explicitJob{}, &implicitJob{}, &followUpJob{}, &answerJob{},

		&registry.Open{}, &registry.AdmitSlave{}, &registry.UpdateSlave{}, &registry.MarkUnreachable{}, &registry.MarkReachable{}, &registry.MarkGone{},
		&registry.RemoveSlave{}, &registry.DrainSlave{}, &registry.SlaveDrained{}, &registry.ActivateSlave{}, &registry.AdmitFramework{},
		&registry.UpdateFramework{}, &registry.CountDown{}, &registry.RemoveFramework{}, &registry.SetRole{}, &registry.PruneSlaves{},
		&registry.Confirm{}, &registry.LeadFramework{}, &registry.CommitStore{}, &registry.ReadStore{}, &registry.SetPreempt{},
		&registry.ChangeItems{}, &registry.AdoptSlave{},
	}
}

// ReplacePendingAccepts passes the operations of each accept that still lacks parts through replace,
// which must return a copy. They are the only whole tasks that a core holds between steps, and so its
// only secrets. The core must not be stepped before restore is called.
func (c *Core) ReplacePendingAccepts(replace func([]offer.Operation) []offer.Operation) (restore func()) {
	var undo []func()
	for _, id := range slices.Sorted(maps.Keys(c.conns)) {
		if a := c.conns[id].accept; a != nil {
			whole := a.operations
			a.operations = replace(whole)
			undo = append(undo, func() { a.operations = whole })
		}
	}
	return func() {
		for _, f := range undo {
			f()
		}
	}
}

// SlaveConn returns a slave's connection, or zero. It is for code that observes a core or replays
// events against a restored one.
func (c *Core) SlaveConn(id offer.SlaveID) ConnID {
	n, ok := registry.SlaveNumber(id)
	if !ok || n > uint64(c.maxSlave) {
		return 0
	}
	return c.slaves.get(uint32(n)).conn
}

// FrameworkConn is SlaveConn for a framework.
func (c *Core) FrameworkConn(id offer.FrameworkID) ConnID {
	n, ok := registry.FrameworkNumber(id)
	if !ok || n > uint64(c.maxFramework) {
		return 0
	}
	return c.frameworks.get(uint32(n)).conn
}

// LastNumbers returns the highest numbers that slaves and frameworks have been given.
func (c *Core) LastNumbers() (slave, framework uint64) {
	return uint64(c.maxSlave), uint64(c.maxFramework)
}

// Pending returns the proposals that wait to be answered, oldest first.
func (c *Core) Pending() []Propose {
	var out []Propose
	for token := uint64(1); token <= c.nextToken && len(out) < len(c.proposals); token++ {
		if p := c.proposals[token]; p != nil {
			out = append(out, Propose{token, p.commands})
		}
	}
	return out
}

// Knows reports whether the core has a live record of the task. It is for observers.
func (c *Core) Knows(framework offer.FrameworkID, task offer.TaskID) bool {
	n, ok := registry.FrameworkNumber(framework)
	if !ok || n > uint64(c.maxFramework) {
		return false
	}
	f := c.frameworks.get(uint32(n)) // not mut, which would copy a page shared with a view
	return f.state == frameworkLive && c.tasks.find(uint32(n), task) != 0
}
