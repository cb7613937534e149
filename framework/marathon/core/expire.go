package core

import (
	"slices"

	"github.com/meros-project/meros/offer/keyvalue"
)

// maxExpired bounds how many apps that are gone are looked at by one request, and how many groups.
const maxExpired = 100

// expire forgets the versions that are not kept any longer, now that a draft has become true: as many as one commit takes, the oldest first, so that an app
// that is gone does not come back. What cannot be written is written with what the next draft forgets: the store still has it.
func (c *Core) expire(f *draft) {
	changes := c.expired
	c.expired = nil
	for _, id := range f.ids() {
		if a, ok := c.apps.Get(id); ok {
			changes = c.forget(a, max(0, len(a.versions)-c.cfg.MaxVersions), changes)
		}
	}
	forgetGroup := func(id string, n int) {
		all := c.groupVersions(id)
		n = min(n, keyvalue.MaxChanges-len(changes))
		for _, v := range all[:n] {
			changes = append(changes, Change{Key: groupKey(id, v.at)})
		}
		c.setGroup(id, all[n:])
	}
	for _, id := range sortedKeys(f.groups) {
		forgetGroup(id, max(0, len(c.groupVersions(id))-c.cfg.MaxVersions))
	}
	if len(c.roots) == c.cfg.MaxVersions {
		var gone []*app
		c.totals.deletedApps.Scan(func(id string) bool {
			if a, _ := c.apps.Get(id); a.latest().at < c.roots[0] && a.instances.Len() == 0 && a.deployment == nil {
				gone = append(gone, a)
			}
			return len(gone) < maxExpired
		})
		for _, a := range gone {
			changes = c.forget(a, len(a.versions), changes)
		}
		var left []string
		c.totals.deletedGroups.Scan(func(id string) bool {
			if all := c.groupVersions(id); all[len(all)-1].at < c.roots[0] {
				left = append(left, id)
			}
			return len(left) < maxExpired
		})
		for _, id := range left {
			forgetGroup(id, len(c.groupVersions(id)))
		}
	}
	if len(changes) > 0 {
		c.commit(changes, false, func(err string) {
			if err != "" {
				c.expired = append(changes, c.expired...)
			}
		})
	}
}

// forget forgets the n oldest versions of an app but those that are in use, and adds that to changes, as far as one commit takes it.
func (c *Core) forget(a *app, n int, changes []Change) []Change {
	old := a.versions[:min(n, keyvalue.MaxChanges-len(changes))]
	fallback := a.lastAvailable(a.latest().at)
	if d := a.deployment; d != nil && fallback == a.latest() { // the deployment may still be cancelled
		fallback = a.lastAvailable(d.From[a.id])
	}
	a.versions = slices.DeleteFunc(slices.Clone(a.versions), func(v *version) bool {
		from := a.deployment != nil && a.deployment.From[a.id] == v.at
		if v.users > 0 || v == a.want && v.def != nil || from || v == fallback || !slices.Contains(old, v) {
			return false
		}
		changes = append(changes, Change{Key: versionKey(a.id, v.at)})
		return true
	})
	c.drop(a)
	return changes
}

// makeRoom forgets what apps were before the oldest version of everything together, and those that are gone, as much as one commit takes, and goes on then.
// It reports whether there was anything.
func (c *Core) makeRoom(then func()) bool {
	changes := c.expired
	c.expired = nil
	c.apps.Scan(func(_ string, a *app) bool {
		n := 0
		for n+1 < len(a.versions) && (a.versions[n+1].at <= c.roots[0] || a.latest().def == nil) {
			n++
		}
		changes = c.forget(a, n, changes)
		return len(changes) < keyvalue.MaxChanges
	})
	if len(changes) == 0 {
		return false
	}
	c.commit(changes, false, func(err string) {
		if err != "" {
			c.expired = append(changes, c.expired...)
		}
		then()
	})
	return true
}
