package marathoncore

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// A progressWatch rolls an upgrade back when it stalls.
type progressWatch struct {
	deadline *timer
	best     int // the most new instances that were available at once
}

// watchProgress starts the deadline of an upgrade that asks for automatic rollback, and ends an
// earlier one. The reversal of a cancelled deployment has no deadline, or two bad versions would replace
// each other for ever. The deadline is not stored: a new leader starts it again.
func (c *Core) watchProgress(a *app) {
	c.stopWatch(a)
	if c.onHold() {
		return
	}
	if d := a.deployment; d != nil && !d.Rollback && a.mode == restarting && a.want.def != nil && a.want.def.UpgradeStrategy.RollbackAfterSeconds > 0 {
		a.watch = &progressWatch{}
		c.extendDeadline(a)
	}
}

func (c *Core) stopWatch(a *app) {
	if a.watch != nil {
		c.stopTimer(a.watch.deadline)
		a.watch = nil
	}
}

// noteProgress extends the deadline when more new instances are available than ever before, so that
// an instance that flaps gains no time.
func (c *Core) noteProgress(a *app) {
	if a.watch != nil && a.count(available, stale) > a.watch.best {
		a.watch.best = a.count(available, stale)
		c.extendDeadline(a)
	}
}

func (c *Core) extendDeadline(a *app) {
	c.stopTimer(a.watch.deadline)
	wait := seconds(a.want.def.UpgradeStrategy.RollbackAfterSeconds)
	wait = max(wait, c.minUptime(a.want.def)+time.Second) // or no upgrade could succeed
	a.watch.deadline = c.setTimer(a.condition.excuse.countFrom(c.now).Add(wait), func() {
		k := &a.condition
		crashLoops := k.looping(c.now) && k.failedAt.After(k.progressAt) && a.newFailedLast()
		if a.watch.best > 0 && a.onTrial() && !crashLoops {
			a.watch.deadline = c.setTimer(c.now.Add(trialLength(a.want.def)), func() { c.rollBackStalled(a) })
		} else {
			c.rollBackStalled(a)
		}
	})
}

func (c *Core) rollBackStalled(a *app) {
	c.extendDeadline(a) // for another try, should the rollback not be stored
	if a.upgraded() || c.disconnected {
		return
	}
	if a.inRollback() && !c.mayUndoRollback(a) {
		return
	}

	missed := fmt.Sprintf("became available within %d s", a.want.def.UpgradeStrategy.RollbackAfterSeconds)
	if a.watch.best > 0 && a.onTrial() {
		missed = a.missedTrial()
	}
	reason := fmt.Sprintf("it was rolled back: no new instance of %s %s", a.id, missed)
	c.handleRequest(Asked{Request: marathontypes.Request{Do: marathontypes.Cancel, ID: a.deployment.ID}, reason: reason})
}

// rollsBack reports whether an app is returning to an earlier configuration, on request or after a
// cancelled deployment.
func (a *app) rollsBack() bool {
	config := a.want.configVersion
	returns := slices.ContainsFunc(a.versions, func(v *version) bool { return v.at > config && v.configVersion != config })
	return returns || a.deployment != nil && a.deployment.Rollback
}

// withPresentScale returns the target of a rollback with the app's present number of instances, if the
// app was scaled up since. A number that came with a configuration may suit only that configuration.
func (a *app) withPresentScale(target *version) *version {
	last := target
	for _, v := range a.versions[slices.Index(a.versions, target)+1:] {
		if v.def == nil || v.configVersion != last.configVersion && v.def.Instances != last.def.Instances {
			return target
		}
		last = v
	}

	onlyScaled := last.configVersion == target.configVersion // so the scaling is what is rolled back
	scaledUp := last.def.Instances > target.def.Instances
	scaled := target.def.Scaled(last.def.Instances)
	if onlyScaled || !scaledUp || target.def.Resident() || scaled.ValidateScale() != nil {
		return target
	}
	return &version{def: scaled, configVersion: target.configVersion}
}

// rollBack drafts the return of an existing app or pod to the version that a client has named.
func (c *Core) rollBack(h *change, id string, at spec.Time) *spec.Error {
	a := c.appOf(id)
	v := a.at(at)
	if v == nil || v.def == nil {
		return spec.Invalid("/version", "is %s, must be one of the versions that are kept", at)
	}

	if h.ask.Request.KeepScale {
		v = a.withPresentScale(v)
	}
	h.draft.revert(id, v)
	h.result.App = v.def
	return nil
}

// rollbackOpens reports whether a return to a version without access would open a private app. It
// does not if the app has yet to finish becoming private, so that such a deployment can be undone.
func (c *Core) rollbackOpens(id string, target *spec.App) bool {
	current := c.latest(id).def
	if target.Access != offer.AccessDefault || current == nil || !current.Access.Private() {
		return false
	}

	a := c.appOf(id)
	if a.deployment == nil || a.deployment.From[id] == 0 {
		return true
	}
	before, _ := a.rollbackTarget(a.deployment.From[id], nil)
	if before == nil || before.def == nil || before.def.Access.Private() {
		return true
	}

	// Without instances, a deployment finishes although its version never counts as available.
	return slices.ContainsFunc(a.versions, func(v *version) bool {
		earlier := v.at > before.at && v.at < a.deployment.Version
		return earlier && v.def != nil && v.def.Instances == 0 && v.def.Access.Private()
	})
}

// rollBackPod serves a PutPod with KeepScale. Marathon's API has no rollback of pods, so the body is
// the whole earlier definition, which a Marathon without KeepScale deploys too.
func (c *Core) rollBackPod(h *change, given *spec.App) *spec.Error {
	var body struct{ Version spec.Time }
	_ = json.Unmarshal(h.ask.Request.Body, &body) // without a version, none is found
	current, earlier := c.latest(given.ID).def, c.Version(given.ID, body.Version)
	if current == nil || earlier == nil || !earlier.SameConfig(given) {
		return spec.Invalid("/version", "must be a version that is kept, sent with its definition: keepScale is only for rollbacks")
	}

	if err := c.checkResidentChange(current, earlier); err != nil {
		return err
	}
	return c.rollBack(h, given.ID, body.Version)
}
