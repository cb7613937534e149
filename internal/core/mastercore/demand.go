package mastercore

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/internal/core/demandid"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/offer"
)

// A QueuedDemand is one demand in a View. Position and explanation may be a second old.
type QueuedDemand = planner.Entry

// Queue returns all demands in the order of their positions, those without one last.
func (v *viewData) Queue() []QueuedDemand {
	out := make([]QueuedDemand, 0, v.queue.Len())
	v.queue.Scan(func(_ uint64, q *QueuedDemand) bool {
		switch {
		case v.hidden == nil:
			out = append(out, *q)
		case v.showsWork(q.Framework, demandid.Task(q.ID)):
			shown := *q
			shown.Victims = slices.DeleteFunc(slices.Clone(q.Victims), func(x offer.Victim) bool { return !v.showsWork(x.Framework, x.Task) })
			out = append(out, shown)
		}
		return true
	})
	slices.SortStableFunc(out, func(a, b QueuedDemand) int { return cmp.Compare(uint(a.Position-1), uint(b.Position-1)) })
	return out
}

// changeDemands carries out a framework's Demands message.
func (c *Core) changeDemands(n uint32, f *framework, m *message.Demands) {
	if c.planner.alloc == nil {
		c.refuse(f, offer.ReasonUnsupported, "demands: this master's allocator does not support demands")
		return
	}
	c.declareBudgets(n, f, m.Budgets)
	withdraw, declare := c.deferEarlyDemands(f, m)
	if refused := c.planner.Declare(n, withdraw, declare); len(refused) > 0 {
		c.note(Note{Event: "call refused", Framework: f.info.ID, Reason: refused[0].Reason, Text: refused[0].Message})
		c.sendDemandStatuses(f, refused)
	}
}

// dropDemands forgets a framework's demands, except those in the roles to keep. Without any, its
// connection has ended.
func (c *Core) dropDemands(f *framework, keep []string) {
	if keep == nil {
		f.earlyDemands, f.earlyRequests = nil, nil
		c.planner.Disconnect(f.info.ID)
	} else {
		c.planner.KeepRoles(f.info.ID, keep)
	}
}

func (c *Core) forgetDemands(f *framework) { c.planner.Forget(f.info.ID) }

func (c *Core) hasDemands(id offer.FrameworkID, role string) bool {
	return c.planner.HasDemands(id, role)
}

func (c *Core) demandNotes(id offer.FrameworkID, role string) []string {
	_, f, _ := c.frameworkOf(id) // the caller has found it
	return c.planner.Explain(id, role, func(other offer.FrameworkID) bool {
		_, o, ok := c.frameworkOf(other)
		return ok && o.info.Principal == f.info.Principal
	})
}

func (c *Core) sendDemandStatuses(f *framework, list []offer.DemandStatus) {
	size := func(st *offer.DemandStatus) int {
		return 256 + len(st.ID) + len(st.Message) + 32*len(st.Slaves) + (64+offer.MaxID)*len(st.Victims)
	}
	for part := range splitBySize(list, c.cfg.MaxLaunchBytes, size) {
		if f.conn != 0 {
			c.sendToFramework(f, &message.DemandStatuses{Statuses: part})
		}
	}
}
