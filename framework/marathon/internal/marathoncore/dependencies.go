package marathoncore

import (
	"fmt"
	"slices"
	"strings"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
)

// cyclic is the depth of an app that is in a dependency cycle or depends on one.
const cyclic = -1

// A graph computes dependency depths on demand, so its cost is that of the apps that it visits.
type graph struct {
	c      *Core
	draft  *draft         // nil: the apps as they are now
	ids    []string       // of the draft
	depths map[string]int // by app
	behind map[string]int // by app or group: the depth of an outsider that depends on it

	known map[string][]string // the results of members
}

func (c *Core) graph(f *draft) *graph {
	g := &graph{c: c, draft: f, depths: map[string]int{}, behind: map[string]int{}, known: map[string][]string{}}
	if f != nil {
		g.ids = f.ids()
	}
	return g
}

// members returns the apps that a dependency stands for: the one with that id, or those in that
// group. The caller must not change the result.
func (g *graph) members(dep string) []string {
	ids, known := g.known[dep]
	if known {
		return ids
	}

	within(g.c.apps, dep, func(id string, a *app) {
		if a.latest().def != nil && (g.draft == nil || g.draft.apps[id] == nil) {
			ids = append(ids, id)
		}
	})
	for n, _ := slices.BinarySearch(g.ids, dep); n < len(g.ids) && strings.HasPrefix(g.ids[n], dep); n++ {
		if id := g.ids[n]; appid.Under(id, dep) && g.draft.apps[id].def != nil {
			ids = append(ids, id)
		}
	}
	g.known[dep] = ids
	return ids
}

// depth returns the length of the longest chain of apps that an app depends on, or cyclic.
func (g *graph) depth(id string) int {
	if d, known := g.depths[id]; known {
		return d
	}
	g.depths[id] = cyclic // until the search returns
	most := 0
	for _, dep := range g.dependencies(id) {
		inside := appid.Under(id, dep)
		least, known := g.behind[dep]
		if inside || !known {
			least = 0
			for _, other := range g.members(dep) {
				if other == id && dep != id {
					continue
				}
				d := g.depth(other)
				if d == cyclic {
					return cyclic
				}
				least = max(least, d+1)
			}
		}
		if !inside {
			g.behind[dep] = least
		}
		most = max(most, least)
	}
	g.depths[id] = most
	return most
}

// dependsOn reports whether an app is marked true, or depends on one that is. It marks each app that
// it visits with the answer for that app.
func (g *graph) dependsOn(id string, marks map[string]bool) bool {
	if answer, known := marks[id]; known || g.c.defined(g.draft, id) == nil {
		return answer
	}
	marks[id] = false // until the search returns
	for _, dep := range g.dependencies(id) {
		if slices.ContainsFunc(g.members(dep), func(other string) bool { return g.dependsOn(other, marks) }) {
			marks[id] = true
			break
		}
	}
	return marks[id]
}

// markNeeded marks an app and all that it depends on.
func (g *graph) markNeeded(id string, marks map[string]bool) {
	if marks[id] || g.c.defined(g.draft, id) == nil {
		return
	}
	marks[id] = true
	for _, dep := range g.dependencies(id) {
		for _, other := range g.members(dep) {
			g.markNeeded(other, marks)
		}
	}
}

// dependencies are those of an app and of the groups that contain it.
func (g *graph) dependencies(id string) []string {
	all := g.c.defined(g.draft, id).Dependencies
	for group := appid.Parent(id); group != ""; group = appid.Parent(group) {
		if info := g.c.group(g.draft, group); info != nil && len(info.Dependencies) > 0 {
			all = append(slices.Clip(all), info.Dependencies...)
		}
	}
	return all
}

// checkCycles refuses a draft that closes a dependency cycle. A new cycle passes through a changed
// app, or through an app in a changed group.
func (c *Core) checkCycles(f *draft) *spec.Error {
	g := c.graph(f)
	suspects := slices.DeleteFunc(f.ids(), func(id string) bool { return f.apps[id].def == nil })
	for _, id := range sortedKeys(f.groups) {
		if info := f.groups[id]; info != nil && len(info.Dependencies) > 0 {
			suspects = append(suspects, g.members(id)...)
		}
	}
	for _, id := range suspects {
		if g.depth(id) == cyclic {
			return spec.Invalid("/dependencies", "form a cycle: %s depends on itself", id)
		}
	}
	return nil
}

// maxDependencyWarnings is how many dependencies of one request are named.
const maxDependencyWarnings = 10

// emptyDependencies returns a warning for each dependency of a group and its subgroups that names
// nothing, and so orders nothing. A tenant does not learn what others have defined.
func (c *Core) emptyDependencies(f *draft, group *spec.Group, tenant *marathontypes.Tenant) (warnings []string) {
	g := c.graph(f)
	var visit func(*spec.Group)
	visit = func(from *spec.Group) {
		for _, dep := range from.Dependencies {
			mayKnow := tenant == nil || appid.Under(dep, group.ID) || tenant.Owns(dep)
			if mayKnow && len(warnings) < maxDependencyWarnings && len(g.members(dep)) == 0 {
				warnings = append(warnings, fmt.Sprintf("/dependencies: group %s depends on %s, which has no app or pod, so it does not wait "+
					"(./NAME is inside the group, and NAME is beside it)", from.ID, dep))
			}
		}
		for _, sub := range from.Groups {
			visit(sub)
		}
	}
	visit(group)
	return warnings
}
