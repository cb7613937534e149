package marathoncore

import "slices"

// The target of a rollback may no longer start, as after a migration by the release that it leaves.
// While such a rollback fails, its configuration counts as rejected, and the one that last served does not.

// inRollback reports whether an app has returned to an earlier definition, and has not been fully
// available since. A scaling or a restart does not end that.
func (a *app) inRollback() bool {
	latest := a.latest()
	if latest.def == nil {
		return false
	}

	returned := false
	for _, v := range slices.Backward(a.versions) {
		if v.def == nil || v.configVersion != latest.configVersion && !v.def.SameConfig(latest.def) {
			break
		}
		if v.available && v.def.Instances > 0 {
			return false
		}
		returned = v.configVersion < v.at
	}
	return returned
}

// rollbackFails reports whether an app is in a rollback whose instances crash, or that has stalled. One
// that only waits for room while the old instances serve does not fail, since its target may be sound.
func (c *Core) rollbackFails(a *app) bool {
	if a.want != a.latest() || a.want.def == nil || a.upgraded() || !a.inRollback() {
		return false
	}

	// While old instances serve, there is time to see whether a fault repeats.
	faulted := a.succession.newFailed
	if faulted && (a.count(available, 0) == 0 || a.condition.looping(c.now)) {
		return true
	}

	idle := c.now.Sub(a.condition.progressAt)
	deadline := seconds(a.want.def.UpgradeStrategy.RollbackAfterSeconds)
	overdue := deadline > 0 && idle >= deadline
	stalled := overdue || idle >= stuckAfter && c.warmingUp(a) == 0
	starting := a.instancesWhere(func(i *instance) bool { return i.placed() && i.class&(stale|available|terminating) == 0 })
	onlyWaits := !faulted && len(starting) == 0 && a.count(available|stale, 0) > 0
	return stalled && !onlyWaits
}

// mayUndoRollback reports whether a rollback fails, and another configuration served last. If the failing
// one did, the cause lies outside it and may pass.
func (c *Core) mayUndoRollback(a *app) bool {
	if !c.rollbackFails(a) {
		return false
	}
	served := a.lastAvailable(a.latest().at)
	return served != nil && !served.def.SameConfig(a.latest().def)
}

// rejectedNow returns the configurations that a rollback which began now would not choose.
func (c *Core) rejectedNow(a *app) (rejected rejections) {
	latest := a.latest()
	if !c.rollbackFails(a) {
		return latest.rejected
	}

	served := a.lastAvailable(latest.at)
	for _, v := range a.versions {
		if v.def == nil || rejected.has(v) {
			continue
		}
		servedLast := served != nil && v.def.SameConfig(served.def)
		if v.def.SameConfig(latest.def) || latest.rejected.has(v) && !servedLast {
			rejected = append(rejected, v.configVersion)
		}
	}
	return rejected
}
