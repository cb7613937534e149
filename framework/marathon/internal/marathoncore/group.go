package marathoncore

import (
	"cmp"
	"math"
	"slices"
	"strings"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
)

// editGroup sets, changes or removes a group with everything in it.
func (c *Core) editGroup(h *change) *spec.Error {
	r, f := &h.ask.Request, h.draft
	if r.Do == marathontypes.DeleteGroup {
		if !c.showsGroup(r.ID) {
			return noGroup(r.ID)
		}
		c.clearGroup(f, r.ID, nil)
		return nil
	}

	g, err := h.reader.Group(r.ID, r.Body)
	if err == nil {
		r.ID, h.result.Group = g.ID, g.ID
	}
	if r.ID != "" { // before an error can say what exists
		err = cmp.Or(h.claim(r.ID), err)
	}
	if err != nil {
		return err
	}

	there := c.showsGroup(g.ID)
	if r.Do == marathontypes.CreateGroup {
		if c.latest(g.ID).def != nil || g.ID != "/" && c.isGroup(nil, g.ID) {
			return Errorf(409, "Group %s is already created. Use PUT to change this group.", g.ID)
		}
	}
	switch {
	case r.Do == marathontypes.PatchGroup && !there:
		return noGroup(g.ID)
	case r.Do == marathontypes.PatchGroup:
		if err := g.Only(); err != nil {
			return err
		}
		info := c.info(f, g.ID)
		info.EnforceRole = g.EnforceRole
		f.groups[g.ID] = &info
		return nil
	case g.Rollback != 0 && (there || c.mayRestoreGroup(g.ID, g.Rollback)):
		return c.rollbackGroup(f, g.ID, g.Rollback)
	case (g.Rollback != 0 || g.ScaleBy != nil) && !there:
		return noGroup(g.ID)
	case g.ScaleBy != nil:
		return c.scaleGroup(f, g.ID, *g.ScaleBy)
	}
	if err := c.putGroup(f, g); err != nil {
		return err
	}
	h.reader.Warnings = append(h.reader.Warnings, c.emptyDependencies(f, g, r.Tenant)...)
	return nil
}

// scaleGroup multiplies the instances of a group's apps, rounding up. Pods stay as they are.
func (c *Core) scaleGroup(f *draft, group string, by float64) (bad *spec.Error) {
	const exact = 1 - 1e-12 // 50*1.1 is a little more than 55
	within(c.apps, group, func(id string, a *app) {
		def := a.latest().def
		if def == nil || def.Pod != nil || bad != nil {
			return
		}
		def = def.Scaled(int(math.Ceil(float64(def.Instances) * by * exact)))
		if err := def.ValidateScale(); err != nil {
			bad = err.In(id)
		}
		f.set(id, def)
	})
	return bad
}

func noGroup(id string) *spec.Error { return Errorf(404, "Group '%s' does not exist", id) }

func (c *Core) info(f *draft, id string) spec.GroupInfo {
	if g := c.group(f, id); g != nil {
		return *g
	}
	return spec.GroupInfo{}
}

// topGroup returns the name of the top-level group of an id; false if it is directly in the root.
func topGroup(id string) (string, bool) {
	name, _, inside := strings.Cut(id[1:], "/")
	return name, inside
}

// enforcedRole returns the role that an app's top-level group enforces, or "".
func (c *Core) enforcedRole(f *draft, id string) string {
	name, inside := topGroup(id)
	if g := c.group(f, "/"+name); inside && g != nil && g.EnforceRole {
		return name
	}
	return ""
}

// clearGroup deletes everything in a group except the IDs that keep accepts.
func (c *Core) clearGroup(f *draft, group string, keep func(id string) bool) {
	within(c.apps, group, func(id string, a *app) {
		if a.latest().def != nil && f.apps[id] == nil && (keep == nil || !keep(id)) {
			f.set(id, nil)
		}
	})
	within(c.groups, group, func(id string, versions []groupVersion) {
		there := versions[len(versions)-1].shown()
		if _, declared := f.groups[id]; !declared && there && (keep == nil || !keep(id)) {
			f.groups[id] = nil
		}
	})
}

// putGroup adds g to the draft. If g lists apps, pods or groups, unlisted members of that kind are
// deleted. A kind that g omits is left alone.
func (c *Core) putGroup(f *draft, g *spec.Group) *spec.Error {
	info := c.info(f, g.ID)
	if g.Dependencies != nil {
		info.Dependencies = g.Dependencies
	}
	if g.HasEnforceRole {
		info.EnforceRole = g.EnforceRole
	}
	f.groups[g.ID] = &info
	for _, a := range append(g.Apps[:len(g.Apps):len(g.Apps)], g.Pods...) {
		if f.apps[a.ID] != nil {
			return spec.Invalid("/id", "is %s, which is listed twice", a.ID)
		}
		f.set(a.ID, a)
	}
	listed := map[string]bool{}
	for _, sub := range g.Groups {
		if err := c.putGroup(f, sub); err != nil {
			return err
		}
		listed[sub.ID] = true
	}
	prefix := strings.TrimSuffix(g.ID, "/") + "/"
	c.clearGroup(f, g.ID, func(id string) bool {
		rest, inside := strings.CutPrefix(id, prefix)
		name, deeper, isDeeper := strings.Cut(rest, "/")
		switch {
		case !inside:
			return true // the group itself
		case isDeeper && deeper != "", c.latest(id).def == nil:
			return !g.HasGroups || listed[prefix+name] // the recursive call has handled a listed group
		case c.latest(id).def.Pod != nil:
			return !g.HasPods
		}
		return !g.HasApps
	})
	return nil
}

// rollbackGroup reverts a group and its contents to an earlier version.
func (c *Core) rollbackGroup(f *draft, group string, at spec.Time) *spec.Error {
	if c.Group(group, at, false) == nil {
		return spec.Invalid("/version", "is %s, must be one of the versions that are kept, in which the group was there", at)
	}
	c.apps.Scan(func(id string, a *app) bool {
		if v := a.asOf(at); appid.Under(id, group) && v != a.latest() {
			f.revert(id, v)
		}
		return true
	})
	c.groups.Scan(func(id string, _ []groupVersion) bool {
		if g := c.groupAsOf(id, at); appid.Under(id, group) && g != c.group(nil, id) {
			f.groups[id] = g
		}
		return true
	})
	return nil
}

// GroupVersions returns the versions of a group, the last first; nil if there is no such group.
func (c *Core) GroupVersions(group string) []spec.Time {
	if !c.showsGroup(group) {
		return nil
	}
	out := []spec.Time{}
	for n := len(c.roots) - 1; n >= 0; n-- {
		changed := group == "/"
		c.apps.Ascend(group, func(id string, a *app) bool {
			changed = changed || appid.Under(id, group) && a.at(c.roots[n]) != nil
			return !changed && strings.HasPrefix(id, group)
		})
		c.groups.Ascend(group, func(id string, all []groupVersion) bool {
			changed = changed || appid.Under(id, group) && slices.ContainsFunc(all, func(v groupVersion) bool { return v.at == c.roots[n] })
			return !changed && strings.HasPrefix(id, group)
		})
		if changed {
			out = append(out, c.roots[n])
		}
	}
	return out
}

// Group is a group as clients see it.
type Group struct {
	ID           string              `json:"id"`
	Version      spec.Time           `json:"version"`
	Dependencies []string            `json:"dependencies"`
	EnforceRole  bool                `json:"enforceRole"`
	Apps         []marathontypes.App `json:"apps"`
	Pods         []any               `json:"pods"`
	Groups       []*Group            `json:"groups"`
}

// Group returns a group at a version, or the current one for 0. It returns nil if the group did not
// exist or the version has expired.
func (c *Core) Group(id string, at spec.Time, tasks bool) *Group {
	if at != 0 && !slices.Contains(c.roots, at) {
		return nil
	}
	all := map[string]*Group{}
	var need func(path string) *Group
	need = func(path string) *Group {
		if all[path] == nil {
			info := spec.GroupInfo{}
			if g := c.groupAsOf(path, at); g != nil {
				info = *g
			}
			all[path] = &Group{ID: path, Dependencies: nonNil(info.Dependencies), EnforceRole: info.EnforceRole, Apps: []marathontypes.App{}, Pods: []any{}, Groups: []*Group{}}
			if path != id {
				above := need(appid.Parent(path))
				above.Groups = append(above.Groups, all[path])
			}
		}
		return all[path]
	}
	top, there := need(id), id == "/"
	changed := func(g *Group, v spec.Time) {
		for there = true; ; g = all[appid.Parent(g.ID)] {
			g.Version = max(g.Version, v)
			if g == top {
				return
			}
		}
	}
	c.groups.Ascend(id, func(path string, versions []groupVersion) bool {
		if n := asOf(versions, at); n >= 0 && versions[n].shown() && appid.Under(path, id) {
			changed(need(path), versions[n].at)
		}
		return strings.HasPrefix(path, id)
	})
	c.apps.Ascend(id, func(path string, a *app) bool {
		v := a.latest()
		if at != 0 {
			v = a.asOf(at)
		}
		if appid.Under(path, id) && path != id && v.def != nil {
			g := need(appid.Parent(path))
			if v.def.Pod != nil {
				g.Pods = append(g.Pods, v.def.Pod)
			} else {
				g.Apps = append(g.Apps, c.appView(a, v.def, tasks))
			}
			changed(g, v.at)
		}
		return strings.HasPrefix(path, id)
	})
	if len(c.roots) > 0 && id == "/" {
		top.Version = c.roots[len(c.roots)-1]
	}
	if at != 0 {
		top.Version = at
	}
	if !there {
		return nil
	}
	return top
}
