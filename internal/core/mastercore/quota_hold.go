package mastercore

import (
	"slices"

	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// hasQuota reports whether a role, or one above it, has a guarantee or a limit.
func (c *Core) hasQuota(role string) bool {
	quota := func(name string) bool {
		r, ok := c.roles.Get(name)
		return ok && (len(r.Guarantee) > 0 || len(r.Limit) > 0)
	}
	return quota(role) || slices.ContainsFunc(resource.RoleAncestors(role), quota)
}

// holdQuotaRoles suppresses a framework's roles that have a quota while too few slaves have
// re-registered, because their consumption is not known yet (R8).
func (c *Core) holdQuotaRoles(f *framework) {
	f.held = nil
	if !c.quotaHeld {
		return
	}
	for _, role := range f.info.Roles {
		if c.hasQuota(role) {
			f.held = append(f.held, role)
		}
	}
	f.held = sorted(f.held)
	if len(f.held) > 0 {
		c.apply(allocator.Suppressed{Framework: f.info.ID, Roles: f.held})
	}
}

// checkQuotaHold ends the hold once enough of the slaves known at the beginning of the reign are back, or their time is over.
func (c *Core) checkQuotaHold() {
	back := c.counts.atStart - c.counts.recovering
	_, wait := c.cfg.Timeouts(c.counts.atStart)
	if !c.quotaHeld || back*100 < c.counts.atStart*c.cfg.QuotaPercent && c.tick < moment(wait) {
		return
	}
	c.quotaHeld = false
	c.planner.changed()
	c.note(Note{Event: "quota released"})
	for n, f := range c.frameworks.all() {
		if len(f.held) == 0 || f.state != frameworkLive {
			continue
		}
		f = c.frameworks.mut(n)
		open := without(f.held, f.suppressed)
		f.held = nil
		if len(open) > 0 {
			c.apply(allocator.Revived{Framework: f.info.ID, Roles: open})
		}
	}
}
