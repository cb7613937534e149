package marathoncore

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/lenient"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/internal/core/kvtable"
)

// buildDraft translates a request into its draft. If done is true, there is nothing to commit.
func (c *Core) buildDraft(h *change) (done bool, err *spec.Error) {
	if err := c.resolveID(h); err != nil {
		return false, err
	}

	r, f := &h.ask.Request, h.draft
	namedByBody := r.Do == marathontypes.CreateGroup || r.Do == marathontypes.PutGroup || r.Do == marathontypes.PatchGroup
	if r.ID != "" && r.Do != marathontypes.Cancel && !namedByBody { // before an error can say what exists
		if err := h.claim(r.ID); err != nil {
			return false, err
		}
	}
	actsAtOnce := r.Do == marathontypes.Forgive || r.Do == marathontypes.ChangeVolumes || r.Do == marathontypes.Cancel && r.Force
	if r.DryRun && actsAtOnce {
		return false, Errorf(400, "Nothing was changed: this request has no dry run.")
	}
	if err := c.checkRequiredVersion(r); err != nil {
		return false, err
	}

	switch r.Do {
	case marathontypes.Create, marathontypes.Put, marathontypes.Patch:
		return false, c.putApp(h, r.ID, r.Body, r.Do)
	case marathontypes.PutAll, marathontypes.PatchAll:
		return false, c.putApps(h)
	case marathontypes.Delete:
		if c.latest(r.ID).def == nil || c.latest(r.ID).def.Pod != nil {
			return false, noApp(r.ID)
		}
		f.set(r.ID, nil)
	case marathontypes.Restart:
		def := c.latest(r.ID).def
		if def == nil || def.Pod != nil && h.ask.reason == "" { // the API has no restart of pods
			return false, noApp(r.ID)
		}
		f.set(r.ID, def)
		f.restart[r.ID] = true
	case marathontypes.KillInstances:
		if c.onHold() {
			return false, refusalOnHold("Marathon kills nothing; meros kill still ends a task")
		}
		return false, c.killInstances(h)
	case marathontypes.Cancel:
		return c.cancel(h)
	case marathontypes.Forgive:
		a, ok := c.apps.Get(r.ID)
		if !ok || a.waiting == 0 && a.delay == 0 {
			return false, Errorf(404, "Application %s not found in tasks queue.", r.ID)
		}
		c.resetBackoff(a)
		return true, nil
	case marathontypes.CreateGroup, marathontypes.PutGroup, marathontypes.PatchGroup, marathontypes.DeleteGroup:
		return false, c.editGroup(h)
	case marathontypes.ChangeVolumes:
		return c.changeVolumes(h)
	case marathontypes.CreatePod, marathontypes.PutPod, marathontypes.DeletePod:
		return false, c.editPod(h)
	default:
		return false, Errorf(400, "verb %d is not known", r.Do)
	}
	return false, nil
}

// checkRequiredVersion enforces Request.IfVersion.
func (c *Core) checkRequiredVersion(r *marathontypes.Request) *spec.Error {
	if r.IfVersion == 0 {
		return nil
	}

	switch def := c.latest(r.ID).def; {
	case r.Do != marathontypes.Put:
		return Errorf(400, "Nothing was changed: only a PUT of one app can require a version.")
	case def == nil:
		return noApp(r.ID)
	case def.Version != r.IfVersion:
		return Errorf(412, "Nothing was changed: app '%s' has version %s, not %s.", r.ID, def.Version, r.IfVersion)
	}
	return nil
}

func noApp(id string) *spec.Error { return Errorf(404, "App '%s' does not exist", id) }

// putApp adds the app that body defines to the draft.
func (c *Core) putApp(h *change, id string, body []byte, do marathontypes.Verb) *spec.Error {
	if id != "" {
		if err := h.claim(id); err != nil {
			return err
		}
	}
	if h.draft.apps[id] != nil {
		return spec.Invalid("/id", "is %s, which is listed twice", id)
	}
	base := spec.NewApp(id)
	var before *spec.App
	if id != "" {
		if before = c.latest(id).def; before != nil && before.Pod != nil {
			return spec.Invalid("/id", "is %s, must not be that of a pod", id)
		}
		if before == nil && do == marathontypes.Patch {
			return noApp(id)
		}
		if before != nil && !h.ask.Request.Replace {
			base = before
		}
	}
	given, err := h.reader.App(base, "/", body)
	if err != nil {
		return err
	}
	def := given.App
	if given.Rollback != 0 {
		if before == nil {
			return noApp(id)
		}
		return c.rollBack(h, id, given.Rollback)
	}
	if h.ask.Request.KeepScale {
		return spec.Invalid("/version", "must be the only field: keepScale is only for rollbacks")
	}
	if def == nil {
		return spec.Invalid("/", "says nothing about the app")
	}
	if do == marathontypes.Create && c.latest(def.ID).def != nil {
		return h.exists("An app with id [%s] already exists.", def.ID)
	}
	h.draft.set(def.ID, def)
	h.result.App, h.result.Created = def, before == nil
	return nil
}

// putApps sets many apps at once.
func (c *Core) putApps(h *change) *spec.Error {
	var all []json.RawMessage
	body, bad := lenient.Clean(h.ask.Request.Body)
	if bad == nil && json.Unmarshal(body, &all) != nil {
		bad = &lenient.Problem{Message: "must be a list of apps"}
	}
	if bad != nil {
		return &spec.Error{Status: 400, Message: "Invalid JSON", Details: []spec.Problem{{Path: cmp.Or(bad.Path, "/"), Errors: []string{bad.Message}}}}
	}
	if len(all) > c.cfg.MaxApps {
		return markTooLarge(spec.Invalid("/", "%s%d apps, must have at most %d", phrase.ListHas, len(all), c.cfg.MaxApps))
	}
	ids, err := idsOf(all)
	if err != nil {
		return err
	}

	do := marathontypes.Patch
	if h.ask.Request.Do == marathontypes.PutAll {
		do = marathontypes.Put
		if err := c.checkNewApps(h, ids); err != nil {
			return err
		}
	}
	for n, one := range all {
		path := fmt.Sprintf("/%d", n)
		h.reader.Within(path, func() { err = c.putApp(h, ids[n], one, do) })
		if err != nil {
			return err.In(path)
		}
	}
	h.result.App, h.result.Created = nil, false
	return nil
}

// idsOf returns the IDs in a list of definitions.
func idsOf(apps []json.RawMessage) ([]string, *spec.Error) {
	ids := make([]string, len(apps))
	for n, one := range apps {
		var name struct {
			ID string `json:"id"`
		}
		err := json.Unmarshal(one, &name)
		if err == nil {
			ids[n], err = appid.Canonical(name.ID, "/")
		}
		if err != nil || ids[n] == "/" {
			return nil, spec.Invalid(fmt.Sprintf("/%d/id", n), "must be the id of an app")
		}
	}
	return ids, nil
}

// checkNewApps refuses more new apps than one commit holds, before the time is spent to read them.
func (c *Core) checkNewApps(h *change, ids []string) *spec.Error {
	added := 0
	for _, id := range ids {
		if c.latest(id).def == nil {
			added++
		}
	}
	if added <= kvtable.MaxChanges {
		return nil
	}

	if err := h.claim(ids...); err != nil { // the count says what exists
		return err
	}
	return markTooLarge(Errorf(422, "The request creates %d apps at once, must be at most %d%s", added, kvtable.MaxChanges, phrase.SplitRequest))
}

// killInstances ends instances by their ids, or those of an app on a host.
func (c *Core) killInstances(h *change) *spec.Error {
	r, f := &h.ask.Request, h.draft
	if r.Scale && r.Wipe {
		return Errorf(400, "You cannot use scale and wipe at the same time.")
	}

	acrossApps := r.ID == "" && r.Instances != nil
	if len(r.Instances) == 0 && !acrossApps {
		a, ok := c.apps.Get(r.ID)
		if !ok || a.latest().def == nil {
			return noApp(r.ID)
		}
		a.instances.Scan(func(_ uint64, i *instance) bool {
			onHost := r.Host == "" || r.Host == "*" || r.Host == i.at.Hostname
			if onHost && !i.terminating && (i.placed() || r.Wipe) { // one that waits may have volumes
				f.kill = append(f.kill, i)
			}
			return true
		})
	}
	listed := map[*instance]bool{}
	for _, id := range r.Instances {
		i := c.instances[id]
		if i == nil && acrossApps && !r.Wipe { // it may have ended
			continue
		}
		if i == nil || r.ID != "" && i.app.id != r.ID {
			return Errorf(404, "Task '%s' does not exist", id)
		}
		if !i.terminating && !listed[i] {
			f.kill = append(f.kill, i)
		}
		listed[i] = true
	}
	f.wipe = r.Wipe
	less := map[string]int{}
	for _, i := range f.kill {
		h.result.Tasks = append(h.result.Tasks, c.taskOf(i))
		less[i.app.id]++
	}
	if !r.Scale {
		return nil
	}
	for _, id := range sortedKeys(less) {
		if def := c.latest(id).def; def != nil {
			f.set(id, def.Scaled(max(0, def.Instances-less[id])))
		}
	}
	return nil
}

// cancel stops a deployment. Unless it is forced, each app goes back to its rollbackTarget, and the
// groups are reverted.
func (c *Core) cancel(h *change) (done bool, err *spec.Error) {
	r := &h.ask.Request
	n := slices.IndexFunc(c.deployments, func(d *deployment) bool { return d.ID == r.ID })
	if n < 0 {
		return false, Errorf(404, "DeploymentPlan %s does not exist", r.ID)
	}
	d := c.deployments[n]
	if err := h.claim(d.ids()...); err != nil {
		return false, err
	}
	if r.Force {
		h.conflicts = []*deployment{d}
		c.submitChange(h, []Change{{Key: deploymentPrefix + d.ID}}, false)
		return false, errLater
	}
	r.Force = true // the deployment conflicts with its own rollback
	automatic := h.ask.reason != ""
	for _, id := range d.ids() {
		target, err := c.cancelTarget(id, d.From[id])
		if err != nil {
			return false, err
		}
		switch {
		case target.def != nil && automatic:
			h.draft.revert(id, c.appOf(id).withPresentScale(target))
		case target.def != nil:
			h.draft.revert(id, target)
		case c.latest(id).resident(): // only a request that names the app destroys its data
			h.reader.Warnings = append(h.reader.Warnings, id+" stays, because it has persistent volumes; delete it if you do not need its data")
		default:
			h.draft.set(id, nil)
		}
	}
	c.revertGroups(h.draft, d)
	return false, nil
}

// cancelTarget returns an app's rollbackTarget, or noVersion if the deployment has created the app.
// Cancelling a rollback withdraws that rollback's rejection too.
func (c *Core) cancelTarget(id string, from spec.Time) (*version, *spec.Error) {
	a, ok := c.apps.Get(id)
	if !ok || from == 0 {
		return noVersion, nil
	}

	latest := a.latest()
	rejected := latest.rejected
	if c.mayUndoRollback(a) {
		rejected = c.rejectedNow(a)
	} else if isRelease := latest.configVersion == latest.at; !isRelease {
		rejected = a.asOf(from).rejected
	}
	target, ok := a.rollbackTarget(from, rejected)
	if !ok {
		return nil, Errorf(409, "Nothing was changed: rollbacks have left every version of %s that was fully available. "+
			"Name a version with meros apps rollback %s VERSION, or halt the deployment with force=true.", id, id)
	}
	return cmp.Or(target, noVersion), nil
}

// errLater says that the answer comes after a commit.
var errLater = &spec.Error{}
