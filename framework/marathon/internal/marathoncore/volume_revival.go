package marathoncore

import (
	"slices"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer"
)

// A cancel, a rollback or a request with AwaitData may bring back an app whose volumes were destroyed
// with it. Each instance then gets a placeholder: a record of lost volumes without a slave, for which
// it waits.

func (h *idleVolume) isPlaceholder() bool { return h.Gone && h.Slave == "" }

// planPlaceholders adds them to the draft, and returns the changes to commit with it. Instances that
// still have their volumes get one too, since they may end during the commit.
func (c *Core) planPlaceholders(f *draft, awaitData bool) (changes []Change) {
	for _, id := range f.ids() {
		a, known := c.apps.Get(id)
		if !known {
			a = &app{}
		}
		v := f.apps[id]
		getsVolumes := v.resident() && !a.latest().resident()
		revived := known && a.revivedBy(v)
		if !getsVolumes || !awaitData && !revived {
			continue
		}

		for range a.scaleOf(v) {
			h := &idleVolume{ID: appid.Safe(id) + "." + c.uuid(), App: id, Role: v.def.Role, Gone: true}
			if v.def.Pod != nil {
				h.ID += "." + ownerName(v.def)
			}
			for n := range v.def.Persistent() {
				h.Empty = append(h.Empty, n)
			}
			f.placeholders = append(f.placeholders, h)
			changes = append(changes, h.entry())
		}
	}
	return changes
}

func (v *version) resident() bool { return v.def != nil && v.def.Resident() }

// revivedBy reports whether a new version returns to volumes from before the app's deletion.
func (a *app) revivedBy(v *version) bool {
	reverts := v.configVersion != v.at
	return reverts && a.deletedSince(v)
}

// scaleOf returns how many instances of a version have data. A stopped app has those of its last run.
func (a *app) scaleOf(v *version) int {
	for _, w := range slices.Backward(append(slices.Clip(a.versions), v)) {
		if w.resident() && w.def.Instances > 0 {
			return w.def.Instances
		}
	}
	return 1
}

// addPlaceholders follows the commit. It drops one for each instance that has kept its volumes.
func (c *Core) addPlaceholders(f *draft) {
	var dropped []Change
	for _, h := range f.placeholders {
		a := c.appOf(h.App)
		if len(c.volumeHolders(a)) < a.scaleOf(a.latest()) {
			a.idleVolumes = append(a.idleVolumes, h)
		} else {
			dropped = append(dropped, h.discarded(true))
		}
	}
	if len(dropped) > 0 {
		c.mustCommit(dropped, true)
	}
}

func placeholderProblem(h *idleVolume) offer.Problem {
	return offer.Problem{Code: "volume-missing", Severity: offer.SeverityCritical, Kind: "service", Subject: h.App,
		Message: "has an instance that does not start: it waits for the data of volumes that were deleted with the app",
		Advice:  inventory.RecoverAdvice(h.volumeID(0))}
}
