package marathoncore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// An app is held back while its release waits for a dependency, and after that deployment was replaced
// or cancelled. The release may need the dependency's new version, so a scaling must not deploy it.
// The release's version records the wait in heldSince, until its upgrade begins.

// noteWaits marks the releases of a draft that wait for the release of a dependency. An app that is only
// scaled while it is held back keeps its mark.
func (c *Core) noteWaits(f *draft) {
	var releases []string
	marks := map[string]bool{}
	for _, id := range f.ids() {
		from, to := c.latest(id), f.apps[id]
		switch {
		case to.def == nil || to.def.Instances == 0:
		case f.heldBack[id] || f.amends != nil:
			to.heldSince = from.heldSince
		case to.configVersion != from.configVersion || !c.appOf(id).released():
			releases = append(releases, id)
			marks[id] = true
		}
	}
	if len(releases) < 2 {
		return
	}

	g := c.graph(f)
	for _, id := range releases {
		isAwaited := func(other string) bool { return other != id && g.dependsOn(other, marks) }
		if slices.ContainsFunc(g.dependencies(id), func(dep string) bool { return slices.ContainsFunc(g.members(dep), isAwaited) }) {
			f.apps[id].heldSince = f.version
		}
	}
}

// released reports whether an app's latest configuration is the one that was last fully available.
func (a *app) released() bool {
	latest := a.latest()
	served := a.lastAvailable(latest.at)
	return latest.available || served != nil && served.configVersion == latest.configVersion
}

// endWait clears the mark of a release whose upgrade begins.
func (c *Core) endWait(a *app) {
	if a.want.heldSince != 0 {
		a.want.heldSince = 0
		c.remarked = append(c.remarked, a)
	}
}

// withholdsRelease reports whether an app's release has had to wait, and has not begun to replace the
// old instances.
func (a *app) withholdsRelease() bool {
	release := a.latest()
	if release.heldSince == 0 {
		return false
	}
	outdated := a.want.configVersion != release.configVersion || a.count(stale, terminating|inactive) > 0
	lostAll := a.count(0, stale) == 0 && a.predecessor() != nil
	return outdated || lostAll
}

// predecessor returns the version that an app ran before the configuration that it wants, or nil if it
// was stopped or did not exist. It prefers that of the last lost instance, which a new leader does not
// know, and then one that was fully available.
func (a *app) predecessor() *version {
	previous := a.asOf(a.want.configVersion - 1)
	if a.want.def == nil || previous.def == nil || previous.def.Instances == 0 {
		return nil
	}
	before := cmp.Or(a.lastGood(previous.at, a.want.rejected), previous)
	if lost := a.lostVersion; lost != nil && a.at(lost.at) == lost {
		before = lost
	}
	if before.resident() != a.want.resident() {
		return nil
	}
	return before
}

// versionToStart returns the version of an app's next instances. While its release is held back, a lost
// instance is replaced with the version that it ran.
func (c *Core) versionToStart(a *app) *version {
	leftBehind := a.mode != restarting && a.want.heldSince != 0 && c.staysHeldBack(a, &draft{})
	if !leftBehind {
		return a.want
	}
	return cmp.Or(a.predecessor(), a.want)
}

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
// dependency, which the release would follow. The cause of the wait is over once every dependency has
// been fully available in the configuration that the release waited for, and still has it.
func (c *Core) staysHeldBack(a *app, f *draft) bool {
	if !a.withholdsRelease() {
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
		dependency := c.appOf(id)
		reconfigured := dependency.latest().def.VersionInfo.LastConfigChangeAt > a.latest().heldSince
		held = held || reconfigured || !dependency.released()
	}
	return held
}

// ceilingOf returns the most instances that a held-back app may have, or 0 for no limit. Its release
// may ask for more than ran before, and those would run the release. An app with volumes has no limit,
// because its number decides which of them are spare.
func (c *Core) ceilingOf(a *app) int {
	if a.mode != steady || a.want.def == nil || a.want.def.Resident() || !a.withholdsRelease() {
		return 0
	}
	if runsOnlyWanted := a.want.heldSince == 0 && a.count(stale, terminating|inactive) == 0; runsOnlyWanted {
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
func (a *app) versionAvailable() bool {
	v := a.latest()
	if v.available || v.def == nil || a.deployment != nil {
		return v.available
	}
	scaled := v.def.VersionInfo.LastScalingAt > v.def.VersionInfo.LastConfigChangeAt
	return scaled && a.count(available, 0) >= v.def.Instances && a.withholdsRelease()
}

// applyAmendment follows the commit of a draft that amends a waiting app. Its step may have begun
// meanwhile, with the version before.
func (c *Core) applyAmendment(a *app) {
	reached := a.want == a.versions[len(a.versions)-2]
	if reached {
		c.setTarget(a, a.latest(), a.mode)
	}
}
