package marathoncore

import (
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
)

// resizesOf returns the apps of a draft whose volumes change their size, or whose instances need more
// beside their volumes.
func (c *Core) resizesOf(f *draft) (out []marathontypes.Difference) {
	for _, id := range f.ids() {
		from, to := c.latest(id).def, f.apps[id].def
		if from == nil || to == nil || !from.Resident() || !to.Resident() {
			continue
		}
		if !slices.Equal(from.Persistent(), to.Persistent()) || !from.VolumeOwner().Resources().Contains(to.VolumeOwner().Resources()) {
			out = append(out, marathontypes.Difference{ID: id, Before: from, After: to})
		}
	}
	return out
}
