package marathoncore

import (
	"maps"
	"slices"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// The actions of a deployment, by Marathon's names.
const (
	actStop    = "Stop"
	actStart   = "Start"
	actScale   = "Scale"
	actRestart = "Restart"
)

// An action is what a deployment does about one app.
type action struct {
	Do  string `json:"do"`
	App string `json:"app"`
	Pod bool   `json:"pod,omitempty"`
}

// A deployment brings apps from one version to another, step by step.
type deployment struct {
	ID      string               `json:"id"`
	Version spec.Time            `json:"version"`
	From    map[string]spec.Time `json:"from"` // 0 if the app did not exist
	Steps   [][]action           `json:"steps"`
	Step    int                  `json:"step,omitzero"` // the current step, counted from 1
	// Rollback is set if the deployment reverts a cancelled one.
	Rollback bool `json:"rollback,omitempty"`

	committing bool // its next step, or its end
	cancelling bool // a request that cancels it is being committed
	over       bool
	blocker    int // the index of the action that last held up the step
	cache      planCache
}

// A planCache has the forms of a deployment that stay the same from step to step. Without it, a chain
// of n dependent apps would build n plans of n apps. Each field is nil until it is needed.
type planCache struct {
	stored []byte // the JSON object without its step and closing brace
	shown  fields // the plan in events
}

// ids returns the affected apps, sorted.
func (d *deployment) ids() []string { return sortedKeys(d.From) }

func (d *deployment) affects(id string) bool {
	_, found := d.From[id]
	return found
}

// affectsAny reports whether the ID of any affected app matches.
func (d *deployment) affectsAny(match func(id string) bool) bool {
	for id := range d.From { // map order does not affect the result
		if match(id) {
			return true
		}
	}
	return false
}

// beginStep moves the apps of the current step to their latest versions.
func (c *Core) beginStep(d *deployment) {
	if d.Step > len(d.Steps) {
		return
	}
	for _, k := range d.Steps[d.Step-1] {
		a, ok := c.apps.Get(k.App)
		if !ok {
			continue
		}
		c.markDirty(a)
		if k.Do == actStart { // reconciliation will find the step done
			continue
		}
		m := scaling
		if k.Do == actRestart {
			m = restarting
		}
		c.setTarget(a, a.latest(), m)
		c.watchProgress(a)
	}
	c.publishStep("deployment_info", d)
}

// actionDone reports whether the app of an action has reached its target.
func (c *Core) actionDone(k action) bool {
	a, ok := c.apps.Get(k.App)
	if !ok || k.Do == actStart {
		return true
	}
	n, all := a.target(), a.count(0, 0)
	switch {
	case a.want != a.latest(), a.lingering() > 0:
		return false
	case a.want.def == nil && all > 0, a.count(available, 0) != n, a.count(0, inactive) != n:
		return false
	case a.mode == restarting && a.count(available, stale) != n:
		return false
	}
	return true
}

// finishStep reports whether a deployment may leave its current step, and returns all of its steps
// from then on. Apps that wait for their data hold back only those that depend on them.
func (c *Core) finishStep(d *deployment) (steps [][]action, finished bool) {
	if d.Step > len(d.Steps) {
		return d.Steps, true
	}
	// Every change of an app leads here, so the search does not begin with those that were done.
	actions := d.Steps[d.Step-1]
	for range actions {
		d.blocker %= len(actions)
		if k := actions[d.blocker]; !c.actionDone(k) && !c.waitsForData(c.appOf(k.App)) {
			return nil, false
		}
		d.blocker++
	}

	waiting := slices.DeleteFunc(slices.Clone(actions), c.actionDone)
	if len(waiting) == 0 {
		return d.Steps, true
	}

	unrelated, dependents := c.splitByDependence(d.Steps[d.Step:], waiting)
	if len(unrelated) == 0 {
		return nil, false
	}
	return slices.Concat(d.Steps[:d.Step], unrelated, [][]action{waiting}, dependents), true
}

// splitByDependence separates the actions on apps that depend on those of waiting, directly or not.
// Both results keep the order of the steps, and have no empty ones.
func (c *Core) splitByDependence(steps [][]action, waiting []action) (unrelated, dependents [][]action) {
	g, held := c.graph(nil), map[string]bool{}
	for _, k := range waiting {
		held[k.App] = true
	}
	for _, k := range slices.Concat(steps...) { // two such apps would otherwise change places for ever
		if a, ok := c.apps.Get(k.App); ok && c.waitsForData(a) {
			held[k.App] = true
		}
	}

	for _, step := range steps {
		var free, behind []action
		for _, k := range step {
			if g.dependsOn(k.App, held) {
				behind = append(behind, k)
			} else {
				free = append(free, k)
			}
		}
		if len(free) > 0 {
			unrelated = append(unrelated, free)
		}
		if len(behind) > 0 {
			dependents = append(dependents, behind)
		}
	}
	return unrelated, dependents
}

// advanceDeployment moves on if the current step is done. It stores the next step before it begins.
func (c *Core) advanceDeployment(d *deployment) {
	if d.committing || d.cancelling || d.over {
		return
	}
	steps, finished := c.finishStep(d)
	if !finished {
		return
	}
	if d.Step >= 1 && d.Step <= len(d.Steps) {
		c.publishStep("deployment_step_success", d)
		for _, k := range d.Steps[d.Step-1] {
			if a, ok := c.apps.Get(k.App); ok {
				c.stopWatch(a)
			}
		}
	}
	d.committing = true
	if d.Step >= len(steps) {
		c.commit([]Change{{Key: deploymentPrefix + d.ID}}, false, func(err string) {
			c.mustSucceed(err)
			if !d.over {
				c.closeDeployment(d)
				c.publish("deployment_success", fields{"id": d.ID, "plan": c.plan(d)})
			}
		})
		return
	}
	next := *d
	next.Step++
	if reordered := len(steps) > len(d.Steps); reordered {
		next.Steps = steps
		next.cache = planCache{}
	}
	c.commit([]Change{next.entry()}, false, func(err string) {
		if !c.full { // in a full store, the next leader repeats a finished step
			c.mustSucceed(err)
		}
		d.committing = false
		if !d.over {
			d.Steps, d.cache = steps, next.cache
			d.Step++
			c.beginStep(d)
		}
	})
}

// closeDeployment removes a deployment and unlocks its apps, which run their latest versions.
func (c *Core) closeDeployment(d *deployment) {
	d.over = true
	c.deployments = slices.DeleteFunc(c.deployments, func(x *deployment) bool { return x == d })
	for _, id := range d.ids() {
		if a, ok := c.apps.Get(id); ok && a.deployment == d {
			a.deployment = nil
			c.setTarget(a, a.latest(), steady)
			c.stopWatch(a)
			c.dropIfUnused(a)
		}
	}
}

// dropIfUnused forgets an app that has no versions, instances or deployment.
func (c *Core) dropIfUnused(a *app) {
	if len(a.versions) == 0 && a.instances.Len() == 0 && a.deployment == nil {
		c.resetBackoff(a)
		c.apps.Delete(a.id)
		c.totals.deletedApps.Delete(a.id)
	}
}

// planSteps orders a draft's actions. Deleted apps stop first, dependents before their
// dependencies. The other apps then start and change layer by layer, dependencies first.
func (c *Core) planSteps(f *draft) [][]action {
	var start []action
	stops, layers := map[int][]action{}, map[int][]action{}
	before, after := c.graph(nil), c.graph(f)
	for _, id := range f.ids() {
		to := f.apps[id]
		from := c.latest(id)
		pod := from.def != nil && from.def.Pod != nil || to.def != nil && to.def.Pod != nil
		switch {
		case to.def == nil:
			stops[-before.depth(id)] = append(stops[-before.depth(id)], action{actStop, id, pod})
		case from.def == nil:
			start = append(start, action{actStart, id, pod})
			layers[after.depth(id)] = append(layers[after.depth(id)], action{actScale, id, pod})
		case f.heldBack[id]: // its old instances need not wait for anything
			layers[0] = append(layers[0], action{actScale, id, pod})
		case to.configVersion == from.configVersion && !c.hasOtherConfig(id, to.configVersion) || to.def.Instances == 0:
			layers[after.depth(id)] = append(layers[after.depth(id)], action{actScale, id, pod})
		default:
			layers[after.depth(id)] = append(layers[after.depth(id)], action{actRestart, id, pod})
		}
	}
	out := inOrder(stops)
	if len(start) > 0 {
		out = append(out, start)
	}
	return append(out, inOrder(layers)...)
}

func inOrder(layers map[int][]action) (out [][]action) {
	for _, k := range slices.Sorted(maps.Keys(layers)) {
		out = append(out, layers[k])
	}
	return out
}

// hasOtherConfig reports whether an app has instances of another configuration, as after a
// cancelled deployment, or owes them successors.
func (c *Core) hasOtherConfig(id string, since spec.Time) (found bool) {
	if a, ok := c.apps.Get(id); ok {
		if slices.ContainsFunc(a.succession.earned, func(v *version) bool { return v.configVersion != since }) {
			return true
		}
		a.instances.Scan(func(_ uint64, i *instance) bool {
			found = i.version.configVersion != since && !i.terminating
			return !found
		})
	}
	return found
}
