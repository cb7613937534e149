package marathoncore

import (
	"fmt"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// An app is held back while its release waits for a dependency, and after that deployment was replaced
// or cancelled. The release may need the dependency's new version, so a scaling must not deploy it.

// holdBack finds the held-back apps that a draft only scales. It refuses a scaling up that would start
// instances of the release.
func (c *Core) holdBack(h *change) *spec.Error {
	f := h.draft
	for _, id := range f.ids() {
		from, to := c.latest(id), f.apps[id]
		sameConfig := from.def != nil && to.def != nil && to.configVersion == from.configVersion
		if !sameConfig || to.def.Instances == from.def.Instances || to.def.Instances == 0 {
			continue
		}
		a := c.appOf(id)
		if !c.staysHeldBack(a, f) {
			continue
		}

		waits := a.want != from // then its target is the number from before the release
		switch n := to.def.Instances; {
		case n <= a.target():
			f.heldBack[id] = true
			h.reader.Warnings = append(h.reader.Warnings,
				"/instances: "+id+" keeps its old instances, because its release is held back for a dependency. "+outdatedAdvice(a))
		case !waits:
			return spec.Invalid("/instances", "is %d, must be at most %d: %s has old instances, and more would run a release that is held back for a dependency. %s",
				n, a.target(), id, outdatedAdvice(a))
		case len(f.apps) > 1 || len(f.groups) > 0:
			return spec.Invalid("/instances", "is %d, must be at most %d: the release of %s waits for a dependency. Scale it alone, and it keeps waiting.",
				n, a.target(), id)
		default:
			f.amends = a
			h.reader.Warnings = append(h.reader.Warnings,
				fmt.Sprintf("/instances: %s gets %d instances only with its release, which waits for a dependency", id, n))
		}
	}
	return nil
}

// staysHeldBack reports whether an app is held back, and a draft has no new configuration of a
// dependency, which the release would follow. The cause of a wait is not stored. So any dependency
// counts that has changed together with the release, or since.
func (c *Core) staysHeldBack(a *app, f *draft) bool {
	release := a.latest().configVersion
	outdated := a.want.configVersion != release || a.count(stale, terminating|inactive) > 0
	if !outdated || a.mode == restarting {
		return false
	}

	needed := map[string]bool{}
	c.graph(nil).markNeeded(a.id, needed)
	delete(needed, a.id)

	held := false
	for id := range needed { // map order does not affect the result
		if v := f.apps[id]; v != nil && v.configVersion == f.version {
			return false
		}
		held = held || c.latest(id).at >= release
	}
	return held
}

// ceilingOf returns the most instances that a held-back app may have, or 0 for no limit. Its release
// may ask for more than ran before, and those would run the release. An app with volumes has no limit,
// because its number decides which of them are spare.
func (c *Core) ceilingOf(a *app) int {
	if a.mode != steady || a.want.def == nil || a.want.def.Resident() || a.count(stale, terminating|inactive) == 0 {
		return 0
	}
	before := a.lastAvailable(a.want.configVersion)
	if before == nil || before.def.Instances >= a.want.def.Instances || !c.staysHeldBack(a, &draft{}) {
		return 0
	}
	return max(before.def.Instances, a.count(0, terminating|inactive|evacuating))
}

// versionAvailable tells clients that the deployment of an app's latest version has succeeded. The
// scaling of a held-back app does so with old instances, which prove nothing about the release.
func (c *Core) versionAvailable(a *app) bool {
	v := a.latest()
	if v.available || v.def == nil || a.deployment != nil {
		return v.available
	}
	scaled := v.def.VersionInfo.LastScalingAt > v.def.VersionInfo.LastConfigChangeAt
	return scaled && a.count(available, 0) >= v.def.Instances && c.staysHeldBack(a, &draft{})
}

// applyAmendment follows the commit of a draft that amends a waiting app. Its step may have begun
// meanwhile, with the version before.
func (c *Core) applyAmendment(a *app) {
	reached := a.want == a.versions[len(a.versions)-2]
	if reached {
		c.setTarget(a, a.latest(), a.mode)
	}
}
