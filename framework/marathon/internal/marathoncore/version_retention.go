package marathoncore

import (
	"slices"

	"github.com/meros-project/meros/internal/core/kvtable"
)

// maxExpired bounds how many deleted apps, and how many deleted groups, one request expires.
const maxExpired = 100

// expireVersions deletes versions beyond the retention limit after a draft is applied, up to one
// commit's worth. The oldest go first, so that a deleted app cannot reappear. Failed deletions are
// retried after the next draft.
func (c *Core) expireVersions(f *draft) {
	changes := c.expired
	c.expired = nil
	for _, id := range f.ids() {
		if a, ok := c.apps.Get(id); ok {
			changes = c.dropVersions(a, max(0, len(a.versions)-c.cfg.MaxVersions), changes)
		}
	}
	forgetGroup := func(id string, n int) {
		all := c.groupVersions(id)
		n = min(n, kvtable.MaxChanges-len(changes))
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
			changes = c.dropVersions(a, len(a.versions), changes)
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

// dropVersions drops an app's n oldest versions, except those in use, and appends their deletions
// to changes, up to the limit of one commit.
func (c *Core) dropVersions(a *app, n int, changes []Change) []Change {
	old := a.versions[:min(n, kvtable.MaxChanges-len(changes))]
	needed := slices.Clone(a.succession.earned)
	for _, rejected := range []rejections{nil, a.latest().rejected} { // a rejected version is still proof
		fallback := a.lastGood(a.latest().at, rejected)
		if d := a.deployment; d != nil && fallback == a.latest() { // the deployment may still be cancelled
			fallback = a.lastGood(d.From[a.id], rejected)
		}
		if fallback != nil {
			needed = append(needed, fallback, a.proofOf(fallback.configVersion))
		}
	}

	a.versions = slices.DeleteFunc(slices.Clone(a.versions), func(v *version) bool {
		from := a.deployment != nil && a.deployment.From[a.id] == v.at
		runs := v.users > 0 || v == a.want && v.def != nil
		if runs || from || slices.Contains(needed, v) || !slices.Contains(old, v) {
			return false
		}
		changes = append(changes, Change{Key: versionKey(a.id, v.at)})
		return true
	})
	c.dropIfUnused(a)
	return changes
}

// makeRoom deletes up to one commit's worth of versions that predate the root group's oldest or
// belong to deleted apps, and calls then afterwards. If there are none, it returns false without
// the call.
func (c *Core) makeRoom(then func()) bool {
	changes := c.expired
	c.expired = nil
	c.apps.Scan(func(_ string, a *app) bool {
		n := 0
		for n+1 < len(a.versions) && (a.versions[n+1].at <= c.roots[0] || a.latest().def == nil) {
			n++
		}
		changes = c.dropVersions(a, n, changes)
		return len(changes) < kvtable.MaxChanges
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
