package marathoncore

import (
	"slices"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// A release may fail only after it was fully available. So a rollback rejects the configuration that
// it leaves, and no later rollback chooses that until it has been available again. Trials and
// successors ignore rejections.

// rejections lists rejected configurations by their configVersion. Each version inherits the list of
// the one before, so a rejection is stored with its rollback, and outlives that version. A list has at
// most one entry for each version that is kept.
type rejections []spec.Time

func (r rejections) has(v *version) bool { return slices.Contains(r, v.configVersion) }

// noteRejections gives each version of a draft its list.
func (c *Core) noteRejections(f *draft) {
	for id, to := range f.apps { // map order does not affect the result
		a, ok := c.apps.Get(id)
		if !ok {
			continue
		}
		from := a.latest()
		returns := to.configVersion != f.version && to.configVersion != from.configVersion
		rejects := returns && from.def != nil && to.def != nil && !to.def.SameConfig(from.def)
		inherited := from.rejected
		if to.configVersion != from.configVersion && c.mayUndoRollback(a) { // or a fix that fails would lead back to it
			inherited = c.rejectedNow(a)
		}

		for _, v := range a.versions {
			if v.def == nil || to.rejected.has(v) {
				continue
			}
			// A restart, or a second release of one definition, has a configVersion of its own.
			if inherited.has(v) || rejects && (v == from || v.available && v.def.SameConfig(from.def)) {
				to.rejected = append(to.rejected, v.configVersion)
			}
		}
	}
}

// clearRejection follows when the latest version of an app has become fully available.
func (a *app) clearRejection() {
	latest := a.latest()
	if latest.def.Instances == 0 {
		return
	}
	for _, v := range a.versions {
		if v.def != nil && latest.rejected.has(v) && v.def.SameConfig(latest.def) {
			latest.rejected = slices.DeleteFunc(latest.rejected, func(config spec.Time) bool { return config == v.configVersion })
		}
	}
}

// GoodVersions is AvailableVersions without the configurations that a rollback has left, unless they
// have been fully available again since. While a rollback fails, it has the configuration that last
// served instead of that rollback's.
func (c *Core) GoodVersions(id string) []spec.Time {
	a, ok := c.apps.Get(id)
	if !ok {
		return []spec.Time{}
	}
	rejected := c.rejectedNow(a)
	return slices.DeleteFunc(c.AvailableVersions(id), func(at spec.Time) bool { return rejected.has(a.at(at)) })
}
