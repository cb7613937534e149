package launchercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/runclock"
	"github.com/meros-project/meros/offer"
)

// leaveRoleAfter is the least time for which a joined role is kept without work.
const leaveRoleAfter = 24 * time.Hour

// Join makes Roles the framework's roles besides the configured ones; see Config.JoinRoles. It
// replaces the suppressed roles.
type Join struct{ Roles, Suppressed []string }

func (Join) effect() {}

// roleNamed returns a role, and adds it if it is new.
func (c *Core) roleNamed(name string) *role {
	if c.roles[name] == nil {
		c.roles[name] = &role{name: name, joined: true, used: true, planned: c.demands.enabled}
		c.order = append(c.order, c.roles[name])
		c.reviewRolesLater()
	}
	return c.roles[name]
}

func (c *Core) reviewRolesLater() {
	if c.rolesDue.IsZero() {
		c.rolesDue = c.now.Add(leaveRoleAfter / runclock.Speedup)
	}
}

// leaveUnusedRoles leaves the joined roles that have had no work since the last review. Otherwise the
// master would keep the role of every tenant that ever was.
func (c *Core) leaveUnusedRoles() {
	if c.rolesDue.IsZero() || c.now.Before(c.rolesDue) || c.run != nil {
		return
	}
	c.rolesDue = time.Time{}
	for _, s := range c.pool.list {
		c.roles[s.role].used = true
	}
	for _, r := range c.order {
		busy := r.units > 0 || r.wipes > 0
		switch {
		case !r.joined:
		case r.used || busy:
			r.used = false
			c.reviewRolesLater()
		default:
			delete(c.roles, r.name)
			c.rolesLeft = true
		}
	}
	c.order = slices.DeleteFunc(c.order, func(r *role) bool { return c.roles[r.name] == nil })
}

// join tells the master of the roles that were added or left.
func (c *Core) join() {
	last := c.order[len(c.order)-1]
	changed := c.rolesLeft || last.joined && !last.stateSent
	if c.subscribed && changed {
		c.sendJoin()
	}
}

func (c *Core) sendJoin() {
	c.rolesLeft = false
	var out Join
	for _, r := range c.order {
		if r.joined {
			out.Roles = append(out.Roles, r.name)
		}
		if r.joined && !r.stateSent {
			r.stateSent, r.suppressed = true, r.idle()
		}
		if r.suppressed {
			out.Suppressed = append(out.Suppressed, r.name)
		}
	}
	c.effect(out)
}

// awaitsRole reports whether a demand may have been refused because the framework is not in its role
// yet. It is then declared again.
func (d *demand) awaitsRole() bool {
	return d.role.joined && d.is(offer.DemandRefused) && d.status.Reason == offer.ReasonInvalidField
}
