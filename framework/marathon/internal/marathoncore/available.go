package marathoncore

import (
	"slices"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// available reports whether an instance is running, healthy, ready and up for its minimum time.
// Upgrades, rollbacks, drains, budgets, discovery and status all use this one definition.
func (i *instance) available() bool {
	staysUp := i.runs() && i.uptimeReached && !i.hasExited()
	return staysUp && i.healthy() && i.ready
}

// hasExited reports whether the instance's end is on its way. A pod outlives a container that finishes.
func (i *instance) hasExited() bool {
	return i.exited || slices.ContainsFunc(i.parts, func(p *part) bool { return p.exited && p.state != offer.Finished })
}

// availabilityUnknown reports whether an instance that an earlier leader launched may be available,
// although this leader's checks have not said so yet.
func (i *instance) availabilityUnknown() bool {
	if !i.adopted || i.class&available != 0 {
		return false
	}
	return !i.heard || i.state == offer.Running && (i.unchecked() || !i.ready && i.response == nil)
}

// unchecked reports whether a health check has no result yet, while none has failed.
func (i *instance) unchecked() bool {
	if i.parts != nil {
		return !i.healthKnown() && slices.ContainsFunc(i.parts, func(p *part) bool { return len(p.def.HealthChecks) > 0 })
	}
	bySlave := slices.ContainsFunc(i.def().HealthChecks, func(k spec.HealthCheck) bool { return k.BySlave() })
	return !i.unhealthy() && (bySlave && i.slaveHealth == nil || slices.ContainsFunc(i.health, func(h *health) bool { return !h.hasResult }))
}

// declareAvailability tells the cluster when a running instance becomes available or stops being
// so. Until a new leader knows, the previous leader's declaration stands.
func (c *Core) declareAvailability(i *instance) {
	ready := i.available()
	if !i.runs() || !i.placed() || !ready && i.availabilityUnknown() {
		return
	}
	if i.declared == nil && !ready && !i.adopted || i.declared != nil && *i.declared == ready {
		return
	}
	if !ready && i.app.count(available, 0) == 0 && slices.ContainsFunc(i.health, func(h *health) bool { return h.timedOut }) {
		return // clients may still reach it, and they have no other
	}
	i.declared = &ready
	if i.parts == nil {
		c.effect(SetReady{i.at.Task, i.at.Slave, ready})
	}
	for _, p := range i.parts {
		if p.ended == nil {
			c.effect(SetReady{p.at.Task, p.at.Slave, ready})
		}
	}
}

// noteAvailableVersion marks an app's latest version once all its instances are available, which
// makes it a target for rollbacks.
func (c *Core) noteAvailableVersion(a *app) {
	v := a.want
	if v.available || v.def == nil || v != a.latest() || !a.upgraded() {
		return
	}
	v.available = true
	v.heldSince = 0
	a.clearRejection()
	c.remarked = append(c.remarked, a)
}

// storeMarks persists the marks that this Step has changed on versions. The next leader repeats a
// change that was not stored, if the version is still running or being deployed.
func (c *Core) storeMarks() {
	var changes []Change
	for _, a := range c.remarked {
		// A deletion in a full store rewrites the same key, and must not be overwritten.
		if v := a.latest(); v.def != nil && (c.change == nil || c.change.draft.apps[a.id] == nil) {
			changes = append(changes, v.entry(a.id, 0))
		}
	}
	c.remarked = nil
	if len(changes) > 0 {
		c.commit(distinct(changes), true, func(string) {})
	}
}

// proofOf returns the newest version of a configuration that was fully available with at least one
// instance, or nil.
func (a *app) proofOf(config spec.Time) *version {
	for _, v := range slices.Backward(a.versions) {
		if v.available && v.configVersion == config && v.def != nil && v.def.Instances > 0 {
			return v
		}
	}
	return nil
}

func (a *app) isProven(config spec.Time) bool { return a.proofOf(config) != nil }

// wasAvailable reports whether v was fully available, and its configuration has really run.
func (a *app) wasAvailable(v *version) bool { return v.available && a.isProven(v.configVersion) }

// lastAvailable returns the newest version up to the given one that was fully available, or nil.
// It does not look past a deletion.
func (a *app) lastAvailable(upTo spec.Time) *version { return a.lastGood(upTo, nil) }

// lastGood is lastAvailable, but passes over rejected configurations.
func (a *app) lastGood(upTo spec.Time, rejected rejections) *version {
	for _, v := range slices.Backward(a.versions) {
		switch {
		case v.at > upTo:
		case v.def == nil:
			return nil
		case a.wasAvailable(v) && !rejected.has(v):
			return v
		}
	}
	return nil
}

// rollbackTarget returns the version that replaces a deployment which began at from: the last one
// that was fully available or, if there is none, that of from. The app keeps any scaling since, or
// one instance that lacks a place would make the rollback kill all that were added. An app that
// was stopped at from is stopped again. If all that were available are rejected, ok is false.
func (a *app) rollbackTarget(from spec.Time, rejected rejections) (target *version, ok bool) {
	start, proven := a.at(from), a.lastGood(from, rejected)
	wasStopped := start != nil && start.def != nil && start.def.Instances == 0
	if proven == nil || wasStopped {
		return start, wasStopped || a.lastAvailable(from) == nil
	}
	for _, v := range slices.Backward(a.versions) {
		if v.at <= from && v.def != nil && v.configVersion == proven.configVersion {
			return v, true
		}
	}
	return proven, true
}

// AvailableVersions returns the versions of an app that were fully available, newest first. It leaves
// out configurations that were available only with zero instances.
func (c *Core) AvailableVersions(id string) []spec.Time {
	a, _ := c.apps.Get(id)
	return slices.DeleteFunc(nonNil(c.Versions(id)), func(at spec.Time) bool { return !a.wasAvailable(a.at(at)) })
}
