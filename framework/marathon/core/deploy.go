package core

import (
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
	From    map[string]spec.Time `json:"from"` // 0: it was not there
	Steps   [][]action           `json:"steps"`
	Step    int                  `json:"step"` // that is under way, counted from 1
	// Rollback is set if the deployment reverts a cancelled one.
	Rollback bool `json:"rollback,omitempty"`

	committing bool // its next step, or its end
	leaving    bool // a request that cancels it is being written down
	over       bool
}

// ids are the apps that it concerns, in order.
func (d *deployment) ids() []string {
	ids := make([]string, 0, len(d.From))
	for id := range d.From {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// begin starts the step that is due. Its apps get what was asked for last.
func (c *Core) begin(d *deployment) {
	if d.Step > len(d.Steps) {
		return
	}
	for _, k := range d.Steps[d.Step-1] {
		a, ok := c.apps.Get(k.App)
		if !ok {
			continue
		}
		if c.touch(a); k.Do == actStart { // nothing to do, and somebody must notice
			continue
		}
		m := scaling
		if k.Do == actRestart {
			m = restarting
		}
		c.aim(a, a.latest(), m)
		c.watchProgress(a)
	}
	c.publishStep("deployment_info", d)
}

// done reports whether the step that is under way has come to its end.
func (c *Core) done(d *deployment) bool {
	if d.Step > len(d.Steps) {
		return true
	}
	for _, k := range d.Steps[d.Step-1] {
		a, ok := c.apps.Get(k.App)
		if !ok || k.Do == actStart {
			continue
		}
		n, all := a.target(), a.count(0, 0)
		switch {
		case a.want != a.latest():
			return false
		case a.want.def == nil && all > 0, a.count(good, 0) != n, a.count(0, away) != n:
			return false
		case a.mode == restarting && a.count(good, stale) != n:
			return false
		}
	}
	return true
}

// advance goes on to the next step once one is done. Which step is begun is written down before.
func (c *Core) advance(d *deployment) {
	if d.committing || d.leaving || d.over || !c.done(d) {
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
	if d.Step >= len(d.Steps) {
		c.commit([]Change{{Key: deploymentPrefix + d.ID}}, false, func(err string) {
			c.mustSucceed(err)
			if !d.over {
				c.close(d)
				c.publish("deployment_success", fields{"id": d.ID, "plan": c.plan(d)})
			}
		})
		return
	}
	next := *d
	next.Step++
	c.commit([]Change{next.entry()}, false, func(err string) {
		if !c.full { // else the next leader begins with a step that is done
			c.mustSucceed(err)
		}
		if d.committing = false; !d.over {
			d.Step++
			c.begin(d)
		}
	})
}

// close forgets a deployment. Its apps go on with what was asked for last.
func (c *Core) close(d *deployment) {
	d.over = true
	c.deployments = slices.DeleteFunc(c.deployments, func(x *deployment) bool { return x == d })
	for _, id := range d.ids() {
		if a, ok := c.apps.Get(id); ok && a.deployment == d {
			a.deployment = nil
			c.aim(a, a.latest(), steady)
			c.stopWatch(a)
			c.drop(a)
		}
	}
}

// drop forgets an app that is gone with all of its versions.
func (c *Core) drop(a *app) {
	if len(a.versions) == 0 && a.instances.Len() == 0 && a.deployment == nil {
		c.forgive(a)
		c.apps.Delete(a.id)
		c.totals.deletedApps.Delete(a.id)
	}
}

// steps is how apps get from what they are to what they will be: those that go end first, dependents before what they depend on; then the others
// come, start and change, layer by layer, dependencies first.
func (c *Core) steps(f *draft) [][]action {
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
		case to.since == from.since && !c.mixed(id, to.since) || to.def.Instances == 0:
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
	keys := make([]int, 0, len(layers))
	for k := range layers {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	for _, k := range keys {
		out = append(out, layers[k])
	}
	return out
}

// mixed reports whether an app has instances of another configuration, as a cancelled deployment leaves them.
func (c *Core) mixed(id string, since spec.Time) (found bool) {
	if a, ok := c.apps.Get(id); ok {
		a.instances.Scan(func(_ uint64, i *instance) bool {
			found = i.version.since != since && !i.doomed
			return !found
		})
	}
	return found
}
