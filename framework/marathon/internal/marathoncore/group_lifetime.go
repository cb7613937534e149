package marathoncore

import (
	"cmp"
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
)

// keepEmptiedGroup keeps the group around a deleted app, pod or group, if that was its last member.
// The request needs no right to that group.
func (c *Core) keepEmptiedGroup(h *change) {
	r, f := &h.ask.Request, h.draft
	deletes := r.Do == marathontypes.Delete || r.Do == marathontypes.DeletePod || r.Do == marathontypes.DeleteGroup
	if parent := appid.Parent(r.ID); deletes && parent != "" && !c.isGroup(f, parent) {
		f.groups[parent], f.emptied = nil, parent
	}
}

// showsGroup reports whether clients see a group, which may be an emptied one.
func (c *Core) showsGroup(id string) bool {
	return c.isGroup(nil, id) || c.Group(id, 0, false) != nil
}

// mayRestoreGroup reports whether a deleted group can go back to a version. That would delete an app
// which has taken its ID.
func (c *Core) mayRestoreGroup(id string, at spec.Time) bool {
	return c.latest(id).def == nil && c.Group(id, at, false) != nil
}

// replaceEmptyGroups deletes the groups at and below the ID of a new app, except those with settings.
// checkDraft refuses the app if anything is left there.
func (c *Core) replaceEmptyGroups(f *draft) {
	hasSettings := func(id string) bool {
		info := c.info(nil, id)
		return info.EnforceRole || len(info.Dependencies) > 0
	}
	for _, id := range f.ids() {
		if f.apps[id].def != nil && c.latest(id).def == nil {
			c.clearGroup(f, id, func(member string) bool { return c.latest(member).def != nil || hasSettings(member) })
		}
	}
}

// revertGroups adds to the draft of a cancel what undoes a deployment's changes of groups. It runs
// after the apps are reverted, and removes none of them.
func (c *Core) revertGroups(f *draft, d *deployment) {
	apps, isRemainder := c.graph(f), c.isRemainder(d)
	c.groups.Scan(func(id string, versions []groupVersion) bool {
		n := asOf(versions, d.Version)
		forgotten := n == 0 && len(versions) >= c.cfg.MaxVersions // what came before has expired
		if n < 0 || versions[n].at != d.Version || forgotten || c.defined(f, id) != nil {
			return true
		}
		if members := apps.members(id); isRemainder && len(members) > 0 && !slices.ContainsFunc(members, d.affects) {
			return true // its apps stay on the release
		}

		before, after, now := c.groupAsOf(id, d.Version-1), versions[n].info, c.group(nil, id)
		switch {
		case before != nil && after == nil && now == nil:
			f.groups[id] = &spec.GroupInfo{Dependencies: before.Dependencies}
		case now == nil: // it was deleted since
		case before == nil && now == after && len(apps.members(id)) == 0:
			f.groups[id] = nil
		default:
			if reverted := revertDependencies(before, after, *now); !slices.Equal(reverted.Dependencies, now.Dependencies) {
				f.groups[id] = &reverted
			}
		}
		return true
	})
}

// revertDependencies undoes the change from before to after, and keeps later ones. The enforced role
// stays, since it could forbid the apps that come back.
func revertDependencies(before, after *spec.GroupInfo, now spec.GroupInfo) spec.GroupInfo {
	had, got := cmp.Or(before, &spec.GroupInfo{}).Dependencies, cmp.Or(after, &spec.GroupInfo{}).Dependencies
	removed, added := without(had, got), without(got, had)
	now.Dependencies = append(without(removed, now.Dependencies), without(now.Dependencies, added)...)
	return now
}

func without(all, unwanted []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(id string) bool { return slices.Contains(unwanted, id) })
}
