package marathoncore

import "slices"

func (h *idleVolume) isSpare() bool { return h.Spare }

// noteScale records in spare volumes how many instances have had volumes of their own. That tells a
// later scale-out from the replacement of deleted or lost volumes.
func (c *Core) noteScale(a *app) {
	if a.target() == 0 || !slices.ContainsFunc(a.idleVolumes, (*idleVolume).isSpare) {
		return
	}
	holders := len(c.volumeHolders(a))
	var changes []Change
	for _, h := range a.idleVolumes {
		scale := min(max(h.Scale, holders), a.target())
		held := c.holds[h.ID] != nil // the commit that ends the hold may be in flight
		if h.Spare && h.Scale != scale && !held {
			h.Scale = scale
			changes = append(changes, h.entry())
		}
	}
	c.storeFindings(changes)
}

// replacements returns how many instances must get new volumes before any takes spare ones.
func (c *Core) replacements(a *app) int {
	if !slices.ContainsFunc(a.idleVolumes, (*idleVolume).isSpare) {
		return 0
	}
	scale := a.target()
	for _, h := range a.idleVolumes {
		if h.Spare {
			scale = min(scale, h.Scale)
		}
	}
	return max(scale-len(c.volumeHolders(a)), 0)
}
