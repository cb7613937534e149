package launchercore

import (
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/poolnames"
)

// classFor returns the class of a new member. That of a task with volumes has one more constraint,
// which keeps new volumes off machines that can be reclaimed, unless the task has chosen its slave or
// has a constraint of its own about that.
func (c *Core) classFor(m *member) *class {
	s, t := c.joinSet(m), m.task
	if isResident(t) && t.Slave == "" && len(t.Constraints) < core.MaxConstraints &&
		!slices.ContainsFunc(t.Constraints, func(o core.Constraint) bool { return o.Field == poolnames.Reclaimable }) {
		m.task = new(*t)
		m.task.Constraints = append(slices.Clip(t.Constraints), core.Constraint{Field: poolnames.Reclaimable, Op: core.Unlike, Value: "true"})
		defer func() { m.task = t }()
	}
	return c.classOf(m, s)
}

// choosesMachines reports whether a task names its slave, its hosts or its pool, or accepts reclaimable
// machines. Its volumes may then be on a slave that will go.
func choosesMachines(t *core.Task) bool {
	return t.Slave != "" || slices.ContainsFunc(t.Constraints, func(o core.Constraint) bool {
		switch o.Field {
		case core.FieldHostname, "hostname", poolnames.Pool, poolnames.Machine:
			return o.Op == core.Is || o.Op == core.Like || o.Op == core.Cluster && o.Value != ""
		case poolnames.Reclaimable:
			return o.Op != core.Unlike || o.Value != "true"
		}
		return false
	})
}
