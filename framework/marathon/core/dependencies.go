package core

import (
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/marathon/spec"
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
}

func (c *Core) graph(f *draft) *graph {
	g := &graph{c: c, draft: f, depths: map[string]int{}, behind: map[string]int{}}
	if f != nil {
		g.ids = f.ids()
	}
	return g
}

// members returns the apps that a dependency stands for: the one with that id, or those in that
// group.
func (g *graph) members(dep string) (ids []string) {
	within(g.c.apps, dep, func(id string, a *app) {
		if a.latest().def != nil && (g.draft == nil || g.draft.apps[id] == nil) {
			ids = append(ids, id)
		}
	})
	for n, _ := slices.BinarySearch(g.ids, dep); n < len(g.ids) && strings.HasPrefix(g.ids[n], dep); n++ {
		if id := g.ids[n]; spec.Under(id, dep) && g.draft.apps[id].def != nil {
			ids = append(ids, id)
		}
	}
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
		inside := spec.Under(id, dep)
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

// dependencies are those of an app and of the groups that contain it.
func (g *graph) dependencies(id string) []string {
	all := g.c.defined(g.draft, id).Dependencies
	for group := spec.Parent(id); group != ""; group = spec.Parent(group) {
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
