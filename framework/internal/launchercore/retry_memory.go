package launchercore

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/memgrowth"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func validateMemory(r *core.Retry, path string) error {
	validFactor := r.MemoryFactor >= memgrowth.MinFactor && r.MemoryFactor <= 100
	switch {
	case r.MaxMemory < 0 || r.MaxMemory > resource.MaxScalar:
		return invalidField(path+".MaxMemory", r.MaxMemory, "must be an amount of memory in MB, or 0 for no growth")
	case r.MemoryFactor != 0 && !validFactor:
		return invalidField(path+".MemoryFactor", r.MemoryFactor, "must be from 1.1 to 100, or 0 for the default")
	case r.MemoryFactor != 0 && r.MaxMemory == 0:
		return invalidField(path+".MemoryFactor", r.MemoryFactor, "must be 0 without a maximum of memory")
	}
	return nil
}

// validateGrowth checks a task against the Retry that applies to it, which may be nil.
func validateGrowth(t *core.Task, path string, r *core.Retry) error {
	if r == nil || r.MaxMemory <= 0 {
		return nil
	}
	switch mem := t.Task.Resources.Scalar(resource.Mem); {
	case isResident(t):
		return invalidField(path+".Retry.MaxMemory", r.MaxMemory, "must be 0 for a task with Volumes, whose memory is reserved")
	case mem == 0:
		return invalidField(path+".Retry.MaxMemory", r.MaxMemory, "must be 0 for a task that requests no memory")
	case r.MaxMemory < mem:
		return invalidField(path+".Retry.MaxMemory", r.MaxMemory,
			fmt.Sprintf("must be at least the task's %v MB; in Go, resource.Units converts from MB", mem))
	}
	return nil
}

func (u *unit) ranOutOfMemory() bool {
	return slices.ContainsFunc(u.members, func(m *member) bool { return m.status.Reason == offer.ReasonContainerLimitationMemory })
}

// growMemory gives more memory to a unit that is neither queued nor placed, and reports whether its
// Retry allows that.
func (c *Core) growMemory(u *unit) (grown bool) {
	for _, m := range u.members {
		larger := *m.task
		if !memgrowth.Grow(&larger.Task, u.retry.MemoryFactor, u.retry.MaxMemory) {
			continue
		}
		grown = true
		old := m.class
		m.task = &larger
		m.class = c.classFor(m)
		c.leaveSet(old.set)
		c.releaseClass(old)
	}
	if grown {
		u.memoryRetries++
	}
	return grown
}

// restoreMemory repeats the growth that an earlier process has decided.
func (c *Core) restoreMemory(u *unit, retries int) {
	for u.memoryRetries < retries && c.growMemory(u) {
	}
}
