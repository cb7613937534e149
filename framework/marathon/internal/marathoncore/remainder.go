package marathoncore

import (
	"cmp"
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// A forced request replaces the deployments that lock its apps. Their other unfinished apps go on in a
// remainder, a deployment of their own, so that they can neither hold up a hotfix nor roll it back.

// maySplit reports whether a request leaves remainders. They can add one deployment. At the limit a
// hotfix still passes, and the other apps stay behind.
func (c *Core) maySplit(h *change) bool {
	r := &h.ask.Request
	return r.Force && r.Do != marathontypes.Cancel && c.checkDeployments(h) == nil
}

// A neighborhood has the apps that dependencies tie to some others. It looks both before and after a
// draft, so that deleting a broken app does not release those that wait for it.
type neighborhood struct {
	graphs             [2]*graph
	dependents, needed [2]map[string]bool
}

func (c *Core) neighborhoodOf(f *draft, ids []string) *neighborhood {
	n := &neighborhood{graphs: [2]*graph{c.graph(nil), c.graph(f)}}
	for k, g := range n.graphs {
		n.dependents[k], n.needed[k] = map[string]bool{}, map[string]bool{}
		for _, id := range ids {
			n.dependents[k][id] = true
			g.markNeeded(id, n.needed[k])
		}
	}
	return n
}

// hasDependent reports whether an app is one of those, or depends on one.
func (n *neighborhood) hasDependent(id string) bool {
	return n.graphs[0].dependsOn(id, n.dependents[0]) || n.graphs[1].dependsOn(id, n.dependents[1])
}

// needs reports whether one of those depends on an app.
func (n *neighborhood) needs(id string) bool { return n.needed[0][id] || n.needed[1][id] }

// untied returns those of some apps of a draft that no chain of dependencies ties to its other apps. Both
// directions count, or a dependent would start before its second dependency. The IDs are sorted.
func (c *Core) untied(f *draft, ids []string) []string {
	for len(ids) > 0 {
		tied := slices.DeleteFunc(f.ids(), func(id string) bool {
			_, found := slices.BinarySearch(ids, id)
			return found
		})
		near := c.neighborhoodOf(f, tied)

		before := len(ids)
		ids = slices.DeleteFunc(ids, func(id string) bool { return near.needs(id) || near.hasDependent(id) })
		if len(ids) == before {
			break
		}
	}
	return ids
}

// planRemainders returns the remainders of the deployments that a draft replaces. They lack the draft's
// apps, and those that depend on them.
func (c *Core) planRemainders(f *draft, replaced []*deployment) (remainders []*deployment) {
	if !f.splits || len(replaced) == 0 {
		return nil
	}

	taken := c.neighborhoodOf(f, f.ids())
	for _, d := range replaced {
		rest := &deployment{Version: d.Version, From: map[string]spec.Time{}, Step: 1, Rollback: d.Rollback}
		for _, step := range c.unfinishedSteps(d) {
			step = slices.DeleteFunc(step, func(k action) bool { return taken.hasDependent(k.App) })
			if len(step) > 0 {
				rest.Steps = append(rest.Steps, step)
			}
		}
		if len(rest.Steps) == 0 {
			continue
		}

		for _, k := range slices.Concat(rest.Steps...) {
			rest.From[k.App] = d.From[k.App]
			if taken.needs(k.App) { // a rollback must not delete it beneath the hotfix, nor revert it once it works
				rest.From[k.App] = c.latest(k.App).at
			}
		}
		rest.ID = c.uuid()
		remainders = append(remainders, rest)
	}
	return remainders
}

// isRemainder reports whether a deployment lacks an app of its release.
func (c *Core) isRemainder(d *deployment) bool {
	return slices.ContainsFunc(c.apps.Values(), func(a *app) bool { return a.at(d.Version) != nil && !d.affects(a.id) })
}

// unfinishedSteps returns a copy of a deployment's steps from the current one on, without the actions
// that are done.
func (c *Core) unfinishedSteps(d *deployment) (steps [][]action) {
	for _, step := range d.Steps[min(d.Step-1, len(d.Steps)):] {
		steps = append(steps, slices.Clone(step))
	}
	if len(steps) > 0 {
		steps[0] = slices.DeleteFunc(steps[0], c.actionDone)
	}
	return steps
}

// closeConflicts ends the deployments that a committed change replaces, and begins their remainders.
func (c *Core) closeConflicts(h *change) {
	for _, rest := range h.remainders { // first, so that closeDeployment leaves their apps alone
		for _, id := range rest.ids() {
			c.appOf(id).deployment = rest
		}
	}

	for _, d := range h.conflicts {
		if d.over { // it finished meanwhile
			continue
		}
		reason := cmp.Or(h.ask.reason, "it was cancelled")
		if n := slices.IndexFunc(h.remainders, func(rest *deployment) bool { return rest.Version == d.Version }); n >= 0 {
			reason += "; its other unfinished apps go on in deployment " + h.remainders[n].ID
		}
		c.closeDeployment(d)
		c.publishStep("deployment_step_failure", d)
		c.publish("deployment_failed", fields{"id": d.ID, "plan": c.plan(d), "reason": reason})
	}

	for _, rest := range h.remainders {
		n, _ := slices.BinarySearchFunc(c.deployments, rest.Version, func(d *deployment, at spec.Time) int { return cmp.Compare(d.Version, at) })
		c.deployments = slices.Insert(c.deployments, n, rest) // the oldest stays first
		c.beginStep(rest)
	}
}
