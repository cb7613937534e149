package marathoncore

import (
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer"
)

// A draft is the uncommitted result of a request, as an overlay on the current state.
type draft struct {
	version spec.Time
	apps    map[string]*version // a nil def deletes the app
	groups  map[string]*spec.GroupInfo
	emptied string          // the group whose last member it deletes; it is nil in groups
	restart map[string]bool // apps to restart even if they are unchanged
	kill    []*instance
	wipe    bool // destroy the killed instances' volumes too
	splits  bool // the deployments that it replaces leave remainders

	heldBack map[string]bool // apps that it scales without deploying their release; see held_back.go
	// amends is the draft's only app, if that keeps waiting in its deployment with another number of
	// instances. The draft then has no deployment of its own.
	amends *app

	placeholders []*idleVolume // see volume_revival.go
}

func (f *draft) ids() []string { return sortedKeys(f.apps) }

func (f *draft) groupVersion(id string) groupVersion {
	return groupVersion{at: f.version, info: f.groups[id], emptied: id == f.emptied}
}

// group returns the group that the draft's events name: its outermost changed group, the parent of
// its only app, or the root.
func (f *draft) group() string {
	if groups := sortedKeys(f.groups); len(groups) > 0 {
		return groups[0] // it contains the others
	}
	if ids := f.ids(); len(ids) == 1 {
		return appid.Parent(ids[0])
	}
	return "/"
}

func sortedKeys[T any](m map[string]T) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// keepsApps reports whether a draft has an app that it does not delete.
func (f *draft) keepsApps() bool {
	return slices.ContainsFunc(f.ids(), func(id string) bool { return f.apps[id].def != nil })
}

// clearPendingKills stops the draft's instances from being stored as terminating because of it.
func (f *draft) clearPendingKills() {
	for _, i := range f.kill {
		i.pendingKill = nil
	}
}

// revert returns an app to version v.
func (f *draft) revert(id string, v *version) {
	f.apps[id] = &version{def: v.def, configVersion: v.configVersion}
}

// set gives an app a new definition. Nil deletes the app.
func (f *draft) set(id string, def *spec.App) { f.apps[id] = &version{def: def} }

// latest returns an app's newest version, whose def is nil if the app does not exist.
func (c *Core) latest(id string) *version {
	if a, ok := c.apps.Get(id); ok {
		return a.latest()
	}
	return noVersion
}

// defined returns an app's definition with f applied. The draft may be nil.
func (c *Core) defined(f *draft, id string) *spec.App {
	if f != nil && f.apps[id] != nil {
		return f.apps[id].def
	}
	return c.latest(id).def
}

// group returns a group's own settings with f applied, or nil if it has none.
func (c *Core) group(f *draft, id string) *spec.GroupInfo {
	if f != nil {
		if g, there := f.groups[id]; there {
			return g
		}
	}
	return c.groupAsOf(id, 0)
}

// A change is a request that is being committed.
type change struct {
	ask        Asked
	draft      *draft
	reader     spec.Reader
	result     marathontypes.Result
	deployment *deployment // nil if there is nothing to do
	conflicts  []*deployment
	remainders []*deployment // of the conflicts
	idle       bool          // nothing is written for it
}

// handleRequest serves a request, or queues it while another is being committed.
func (c *Core) handleRequest(ev Asked) {
	switch {
	case !c.loaded:
		c.refuse(ev, Errorf(503, "The state is being read. Try again in a moment."))
	case c.change == nil:
		c.serveRequest(ev)
	case len(c.queued) >= c.cfg.MaxAsked:
		c.refuse(ev, Errorf(503, "%d requests are already waiting. Try again later.", len(c.queued)))
	default:
		c.queued = append(c.queued, ev)
	}
}

func (c *Core) refuse(ev Asked, err *spec.Error) {
	c.effect(Answer{Ask: ev.Ask, Err: err, Recalled: err.Status < 500})
}

// serveRequest builds a request's draft and proposes it, or answers at once.
func (c *Core) serveRequest(ev Asked) {
	f := &draft{version: c.nextVersion(), apps: map[string]*version{}, groups: map[string]*spec.GroupInfo{},
		restart: map[string]bool{}, heldBack: map[string]bool{}}
	h := &change{ask: ev, draft: f, reader: spec.Reader{Strict: ev.Request.Strict, Replace: ev.Request.Replace}}
	done, err := c.buildDraft(h)
	if err == errLater {
		return
	}
	if err == nil && !done {
		err = c.proposeChange(h)
	}
	switch {
	case err != nil:
		if d := ev.Request.Do; !ev.Request.DryRun && (d == marathontypes.CreateGroup || d == marathontypes.PutGroup || d == marathontypes.PatchGroup || d == marathontypes.DeleteGroup) {
			c.publish("group_change_failed", fields{"groupId": ev.Request.ID, "version": f.version, "reason": err.Error()})
		}
		c.refuse(ev, err)
	case done:
		c.effect(Answer{Ask: ev.Ask, Result: h.result, Recalled: true})
	}
}

// serveQueued serves waiting requests until one needs a commit.
func (c *Core) serveQueued() {
	for c.change == nil && len(c.queued) > 0 {
		ev := c.queued[0]
		c.queued[0] = Asked{}
		c.queued = c.queued[1:]
		c.serveRequest(ev)
	}
}

// proposeChange validates a draft as a whole and commits it.
func (c *Core) proposeChange(h *change) *spec.Error {
	f := h.draft
	c.replaceEmptyGroups(f)
	if err := h.claimDraft(); err != nil {
		return err
	}
	c.keepEmptiedGroup(h)
	f.splits = c.maySplit(h)
	if err := c.normalizeDraft(f, &h.ask.Request); err != nil {
		return err
	}
	if err := c.claimDefinitions(h); err != nil {
		return err
	}
	if err := c.holdBack(h); err != nil {
		return err
	}
	c.noteWaits(f)
	c.noteRejections(f)
	h.result.Warnings, h.result.UnknownFields = h.reader.Warnings, h.reader.UnknownFields
	if made := h.result.App; made != nil {
		h.result.App = c.defined(f, made.ID)
	}
	if err := c.checkDraft(f); err != nil {
		return err
	}
	if err := c.checkAbilities(h); err != nil {
		return err
	}
	if err := c.checkServices(h); err != nil {
		return err
	}
	if err := c.checkShares(h); err != nil {
		return err
	}
	if err := c.findConflicts(h); err != nil {
		return err
	}
	if err := h.noteDestruction(c.destroyedBy(f)); err != nil {
		return err
	}
	if resizes := c.resizesOf(f); h.ask.Request.ReportResizes && len(resizes) > 0 {
		c.effect(Answer{Ask: h.ask.Ask, Result: marathontypes.Result{Resizes: resizes}})
		return nil
	}
	changes := append(c.planDeployment(h), c.planPlaceholders(f, h.ask.Request.AwaitData)...)
	parts := len(changes) == 0 // kills alone need not be atomic
	for _, i := range f.kill {
		i.pendingKill = f
		if i.placed() {
			changes = append(changes, i.entry())
		}
	}
	if err := checkCommitSize(changes); err != nil && !parts {
		f.clearPendingKills()
		return err
	}
	h.result.Version = f.version
	if h.ask.Request.DryRun {
		f.clearPendingKills()
		if h.deployment != nil {
			h.result.Steps = steps(h.deployment)
		}
		for _, id := range f.ids() {
			h.result.Differences = append(h.result.Differences, marathontypes.Difference{ID: id, Before: c.latest(id).def, After: f.apps[id].def})
		}
		c.effect(Answer{Ask: h.ask.Ask, Result: h.result, Recalled: true})
		return nil
	}
	if len(changes) == 0 {
		f.clearPendingKills()
		h.idle = true
		c.applyChange(h)
		return nil
	}
	c.submitChange(h, changes, parts)
	return nil
}

// checkCommitSize refuses changes that exceed the limits of one commit.
func checkCommitSize(changes []Change) *spec.Error {
	bytes := 0
	for n := range changes {
		bytes += len(changes[n].Key) + len(changes[n].Value)
	}
	if len(changes) > kvtable.MaxChanges || bytes > kvtable.MaxCommit {
		return markTooLarge(Errorf(422, "The request changes %d apps, groups and tasks with %d bytes at once, must be at most %d with %d bytes%s",
			len(changes), bytes, kvtable.MaxChanges, kvtable.MaxCommit, phrase.SplitRequest))
	}
	return nil
}

// markTooLarge marks the refusal of a request that could pass in smaller parts.
func markTooLarge(refusal *spec.Error) *spec.Error {
	refusal.Reason = offer.ReasonTooLarge
	return refusal
}

// submitChange commits a request, then applies and answers it. A deployment that the request
// cancels is not written until the result is known, or the next leader would resume it.
//
// If the store is full, it frees space and retries once. A request that only deletes needs no
// space.
func (c *Core) submitChange(h *change, changes []Change, parts bool) {
	c.change = h
	for _, d := range h.conflicts {
		d.cancelling = true
	}
	committed := func(err string) {
		c.change = nil
		h.draft.clearPendingKills()
		if err != "" {
			for _, d := range h.conflicts {
				d.cancelling = false
				c.advanceDeployment(d)
			}
			c.undoPendingKills(h.draft)
			c.refuse(h.ask, c.errNotStored(err))
		} else {
			c.applyChange(h)
		}
		c.serveQueued()
	}
	last := func(err string) {
		if bare := c.changesForFullStore(h.draft, changes); c.full && len(bare) > 0 {
			c.commit(bare, parts, committed)
		} else {
			committed(err)
		}
	}
	reserve := c.reserveFor(h)
	again := func() { c.issue(Commit{Changes: c.refreshChanges(changes), Parts: parts, Reserve: reserve}, last) }
	c.issue(Commit{Changes: changes, Parts: parts, Reserve: reserve}, func(err string) {
		switch {
		case !c.full:
			committed(err)
		case c.makeRoom(again):
		case reserve == 0: // the first attempt may have released reserved room
			again()
		default:
			last(err)
		}
	})
}

// reserveFor returns Commit.Reserve for a request. It is zero for one that only deletes, scales
// down, restarts or cancels: these must work in a full store.
func (c *Core) reserveFor(h *change) int {
	f, adds := h.draft, false
	for id, v := range f.apps { // map order does not affect the result
		from := c.latest(id).def
		adds = adds || v.def != nil && (from == nil || v.def.Instances > from.Instances || !v.def.SameConfig(from))
	}
	for _, g := range f.groups {
		adds = adds || g != nil
	}
	if !adds || h.ask.Request.Do == marathontypes.Cancel {
		return 0
	}
	apps, instances := c.totalsAfter(f)
	return max(apps+instances, 1)
}

// changesForFullStore returns a form of a request that needs no space, or nil unless the request
// only deletes and kills. It marks each app's last version as deleted and stores neither a
// deployment nor the kills. The next leader needs neither: it stops deleted apps and kills unknown
// tasks.
func (c *Core) changesForFullStore(f *draft, changes []Change) []Change {
	bare := slices.DeleteFunc(slices.Clone(changes), func(ch Change) bool { return ch.Value != nil })
	for _, id := range f.ids() {
		if f.apps[id].def != nil {
			return nil
		}
		bare = append(bare, c.latest(id).entry(id, f.version))
	}
	for _, id := range sortedKeys(f.groups) {
		if f.groups[id] != nil {
			return nil
		}
		for _, v := range c.groupVersions(id) {
			bare = append(bare, Change{Key: groupKey(id, v.at)})
		}
	}
	for _, i := range f.kill {
		if i.def().Resident() { // the record locates its volumes
			return nil
		}
		bare = append(bare, Change{Key: instancePrefix + i.id})
	}
	return bare
}

// undoPendingKills stores a failed draft's instances again, because writes made meanwhile marked
// them as terminating. If this fails too, the next leader kills and replaces them.
func (c *Core) undoPendingKills(f *draft) {
	var changes []Change
	for _, i := range f.kill {
		if c.instances[i.id] == i && i.placed() {
			changes = append(changes, i.entry())
		}
	}
	if len(changes) > 0 {
		c.commit(changes, true, func(string) {})
	}
}

// findConflicts records the deployments that lock the draft's apps. Unless the request is forced, a
// conflict is an error.
func (c *Core) findConflicts(h *change) *spec.Error {
	r := &h.ask.Request
	if h.draft.amends != nil && r.Force {
		return nil
	}

	locks := map[*deployment]bool{}
	for _, id := range h.draft.ids() {
		if a, ok := c.apps.Get(id); ok {
			locks[a.deployment] = true
		}
	}
	for _, d := range c.deployments {
		if r.Do == marathontypes.Cancel && d.ID == r.ID || locks[d] {
			h.conflicts = append(h.conflicts, d)
		}
	}
	if len(h.conflicts) > 0 && !r.Force {
		err := Errorf(409, "App is locked by one or more deployments. Override with the option '?force=true'. View details at '/v2/deployments/%s'.",
			h.conflicts[0].ID)
		for _, d := range h.conflicts {
			err.Deployments = append(err.Deployments, spec.Ref{ID: d.ID})
		}
		return err
	}
	for _, d := range h.conflicts {
		if err := h.claim(d.ids()...); err != nil {
			return err
		}
	}
	if h.draft.keepsApps() {
		return c.checkDeployments(h)
	}
	return nil
}

// planDeployment creates the deployment for a draft and returns the changes to commit.
func (c *Core) planDeployment(h *change) (changes []Change) {
	f := h.draft
	if a := f.amends; a != nil {
		h.result.Deployment = a.deployment.ID
		return []Change{f.apps[a.id].entry(a.id, 0)}
	}

	h.result.Deployment = c.uuid()
	if len(f.apps) == 0 && len(f.groups) == 0 && len(h.conflicts) == 0 {
		return nil
	}
	d := &deployment{ID: h.result.Deployment, Version: f.version, From: map[string]spec.Time{}, Steps: c.planSteps(f), Step: 1,
		Rollback: h.ask.Request.Do == marathontypes.Cancel}
	h.deployment = d
	for _, id := range f.ids() {
		d.From[id] = 0
		if from := c.latest(id); from.def != nil {
			d.From[id] = from.at
		}
		changes = append(changes, f.apps[id].entry(id, 0))
		if a, ok := c.apps.Get(id); ok && f.apps[id].def == nil && a.failure != nil {
			changes = append(changes, Change{Key: failurePrefix + id})
		}
	}
	for _, id := range sortedKeys(f.groups) {
		changes = append(changes, f.groupVersion(id).entry(id))
	}
	for _, x := range h.conflicts {
		changes = append(changes, Change{Key: deploymentPrefix + x.ID})
	}
	h.remainders = c.planRemainders(f, h.conflicts)
	for _, rest := range h.remainders {
		changes = append(changes, rest.entry())
	}
	if len(d.Steps) > 0 {
		changes = append(changes, d.entry())
	}
	return changes
}

// applyChange applies a committed change in memory and answers its request.
func (c *Core) applyChange(h *change) {
	f := h.draft
	c.closeConflicts(h)
	if len(f.apps) > 0 || len(f.groups) > 0 {
		c.addRootVersion(f.version)
	}
	for _, id := range sortedKeys(f.groups) {
		c.setGroup(id, append(c.groupVersions(id), f.groupVersion(id)))
	}
	for _, id := range f.ids() {
		a := c.appOf(id)
		c.publishChecks(id, a.latest().def, f.apps[id].def)
		c.pushVersion(a, f.apps[id])
		if f.apps[id].def != nil {
			continue
		}
		a.failure = nil
		if len(a.idleVolumes) > 0 || a.loss != nil {
			c.mustCommit(c.wipeIdleVolumes(a), true)
		}
	}
	if f.amends != nil {
		c.applyAmendment(f.amends)
	}
	c.addPlaceholders(f)
	for _, i := range f.kill {
		if c.instances[i.id] == i {
			i.wiped, i.terminating = i.wiped || f.wipe, true // as committed
			i.volumes.Spare = i.volumes.Spare || f.scalesAway(i)
			c.kill(i)
			c.terminateInstance(i)
		}
	}
	if d := h.deployment; d != nil {
		for _, id := range d.ids() {
			a, _ := c.apps.Get(id)
			a.deployment = d
			c.markDirty(a)
		}
		c.publish("group_change_success", fields{"groupId": f.group(), "version": f.version})
		if len(d.Steps) > 0 {
			c.deployments = append(c.deployments, d)
			c.beginStep(d)
		} else {
			c.closeDeployment(d)
			c.publish("deployment_success", fields{"id": d.ID, "plan": c.plan(d)})
		}
	}
	c.publishRequest(h)
	c.effect(Answer{Ask: h.ask.Ask, Result: h.result, Recalled: h.idle})
	if len(f.apps) > 0 || len(f.groups) > 0 {
		c.expireVersions(f)
	}
}

func (c *Core) appOf(id string) *app {
	a, ok := c.apps.Get(id)
	if !ok {
		a = &app{id: id, want: noVersion, instances: ordered.NewMap[uint64, *instance]()}
		c.apps.Set(id, a)
	}
	return a
}

// pushVersion makes v the latest version of an app.
func (c *Core) pushVersion(a *app, v *version) {
	a.versions = append(a.versions, v)
	c.index(a)
}
