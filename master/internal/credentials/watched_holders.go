package credentials

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer/access"
)

// watchedHolders has the holders that can be a problem without a slave in the registry: frameworks,
// admins, and slaves that have never registered. It decodes only the records that have changed, so
// that departed slaves do not slow each list of problems.
type watchedHolders struct {
	byID    map[string]ca.Holder
	table   *registry.Items
	version uint64 // the highest of the items that have been read
}

// current returns them in the order of their IDs.
func (w *watchedHolders) current(table *registry.Items) []ca.Holder {
	if table != w.table {
		w.update(table)
	}
	return slices.SortedFunc(maps.Values(w.byID), func(a, b ca.Holder) int { return strings.Compare(a.ID, b.ID) })
}

func (w *watchedHolders) update(table *registry.Items) {
	read := w.version
	w.table = table
	changed := map[string]ca.Holder{}
	for it := range table.OfKind(items.HolderKind) {
		if it.Version <= read {
			continue
		}
		w.version = max(w.version, it.Version)
		delete(w.byID, it.Key)
		var h ca.Holder
		if json.Unmarshal(it.Value, &h) == nil && mayBeProblem(h) {
			changed[h.ID] = h
		}
	}
	w.dropRegistered(changed, read)
	if len(changed) > 0 && read > 0 { // a slave that has renewed was registered before
		w.dropRegistered(changed, 0)
	}
	next := map[string]ca.Holder{} // a new map, because changed may have been large
	maps.Copy(next, changed)
	for id, h := range w.byID {
		if _, exists := table.Get(items.HolderKind, id); exists {
			next[id] = h
		}
	}
	w.byID = next
}

// dropRegistered forgets the holders of the slaves whose records are newer than a version.
func (w *watchedHolders) dropRegistered(changed map[string]ca.Holder, after uint64) {
	for it := range w.table.OfKind(slaveHolderKind) {
		if it.Version <= after {
			continue
		}
		w.version = max(w.version, it.Version)
		var used slaveHolder
		if json.Unmarshal(it.Value, &used) == nil {
			delete(changed, used.Holder)
			delete(w.byID, used.Holder)
		}
	}
}

// mayBeProblem keeps an ended framework, whose certificate hides an earlier one at its address.
func mayBeProblem(h ca.Holder) bool {
	if slices.Contains(h.Groups, access.GroupSlave) {
		return !h.Ended
	}
	return slices.Contains(h.Groups, access.GroupFramework) || slices.Contains(h.Groups, access.GroupAdmin)
}
