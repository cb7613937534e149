package mastercore

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/registry"
)

// Slaves store their volumes, so a new leader does not know those of an absent slave. The registry
// lists the slaves that have any, so that the loss of one is never taken for harmless.

// volumeHoldersKey names the item of absenceKind that holds a volumeHolders, as JSON.
const volumeHoldersKey = "volumes"

// maxVolumeHolders keeps the list and an absenceRecord within one log entry.
const maxVolumeHolders = 4000

type volumeHolders struct {
	Slaves    []uint32 `json:"slaves"`              // their numbers, ascending
	Truncated bool     `json:"truncated,omitempty"` // any higher number may have volumes too
}

func (s *slave) mayHaveVolumes() bool { return s.hasVolumes || !s.info.Resources.Volumes().Empty() }

// trackVolumes must follow each change of a registered slave's total.
func (c *Core) trackVolumes(s *slave) {
	has := !s.info.Resources.Volumes().Empty()
	if has != s.hasVolumes {
		s.hasVolumes = has
		c.absences.volumesChanged = true
		c.recordAbsencesIn(c.volumeHoldersPause())
	}
}

// volumeHoldersPause grows with the cluster, because each write holds the whole list. A rollout of
// volumes then adds a few kB a second to the log at any size.
func (c *Core) volumeHoldersPause() time.Duration {
	longestList := min(c.counts.admitted, maxVolumeHolders)
	return max(absencePause, time.Duration(longestList)*time.Millisecond)
}

func (c *Core) volumeHoldersChange() registry.ItemChange {
	var record volumeHolders
	for n, s := range c.slaves.all() {
		if !s.hasVolumes || s.state == slaveGone {
			continue
		}
		if len(record.Slaves) == maxVolumeHolders {
			record.Truncated = true
			break
		}
		record.Slaves = append(record.Slaves, n)
	}
	value, _ := json.Marshal(record) // numbers only
	return registry.ItemChange{Kind: absenceKind, Key: volumeHoldersKey, Version: registry.AnyVersion, Value: value}
}

func (c *Core) loadVolumeHolders(items *registry.Items) {
	item, ok := items.Get(absenceKind, volumeHoldersKey)
	if !ok {
		return
	}
	var record volumeHolders
	_ = json.Unmarshal(item.Value, &record) // only volumeHoldersChange wrote it, and the log has checksums
	for n, s := range c.slaves.all() {
		if s.state == slaveAbsent {
			continue
		}
		position, listed := slices.BinarySearch(record.Slaves, n)
		beyondList := record.Truncated && position == len(record.Slaves)
		c.slaves.mut(n).hasVolumes = listed || beyondList && !s.disposable
	}
}
