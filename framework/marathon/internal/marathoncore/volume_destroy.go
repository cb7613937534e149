package marathoncore

import (
	"fmt"
	"strings"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// maxVolumesNamed is how many volumes a refusal names.
const maxVolumesNamed = 5

// destroyedBy returns the IDs of the volumes that go with a draft's deleted apps and wiped instances.
func (c *Core) destroyedBy(f *draft) (ids []string) {
	for _, id := range f.ids() {
		if a, ok := c.apps.Get(id); ok && f.apps[id].def == nil {
			for _, v := range a.volumeRecords() {
				ids = append(ids, a.volumeIDs(v)...)
			}
		}
	}
	for _, i := range f.kill {
		if f.wipe && i.keepsVolumes() {
			ids = append(ids, i.app.volumeIDs(volumeHolder{instance: i})...)
		}
	}
	return ids
}

// volumeIDs returns the IDs of a record's volumes, or none if they are lost or yet to be created.
func (a *app) volumeIDs(v volumeHolder) (ids []string) {
	uncreated := v.instance != nil && !v.placed() && v.instance.reused == nil
	if uncreated || v.idle != nil && v.idle.lost() {
		return nil
	}

	count := 1 // a rollback may have taken the volumes out of the definition
	if a.latest().resident() {
		count = len(a.latest().def.Persistent())
	}
	for n := range count {
		ids = append(ids, fmt.Sprint(v.id(), ".", n))
	}
	return ids
}

// noteDestruction records the volumes that a request destroys, or refuses a doubtful request.
func (h *change) noteDestruction(ids []string) *spec.Error {
	h.result.Destroyed = ids
	r := &h.ask.Request
	if len(ids) == 0 || r.Doubt == "" || r.DryRun {
		return nil
	}

	named := strings.Join(ids[:min(len(ids), maxVolumesNamed)], ", ")
	if more := len(ids) - maxVolumesNamed; more > 0 {
		named += fmt.Sprintf(" and %d more", more)
	}
	return Errorf(400, "Nothing was changed: the request would destroy persistent volumes (%s), but %s", named, r.Doubt)
}
