package volumeapi

import (
	"fmt"
	"slices"
)

// WhyOutdated says why the owner of an entry may have had newer data, or returns "". An outdated entry
// looks like any other, and a database that starts on it has silently lost its later writes.
// It uses what AskForTrash has found.
func (sv *Survey) WhyOutdated(e *Entry) string {
	if len(sv.TrashUnknown) > 0 {
		return fmt.Sprintf("slave %s could not be asked for newer entries", slices.Min(sv.TrashUnknown))
	}

	instances := 0
	for _, v := range sv.Volumes {
		if !e.SharesOwner(v.ID, v.Role, v.Path) {
			continue
		}
		isItsEntry := func(other *Entry) bool { return other.Volume == v.ID && other.Reason != Replaced }
		if v.State != Deleting && v.State != Orphaned {
			instances++
		} else if !slices.ContainsFunc(sv.Trash, isItsEntry) {
			return fmt.Sprintf("%v is not in the trash yet", v)
		}
	}

	for _, other := range sv.Trash {
		sameInstance := other.Volume == e.Volume || instances <= 1 && e.SharesOwner(other.Volume, other.Role, other.Path)
		maySupersede := other.Reason == UnknownReason || sameInstance && other.Reason != Moved
		if maySupersede && other.Time.After(e.Time) {
			return fmt.Sprintf("entry %s is newer", other.ID)
		}
	}

	if e.Copied {
		return "it was recovered or saved before"
	}
	for _, s := range sv.gone {
		if !s.Ephemeral && s.Since.After(e.Time) { // ephemeral slaves go all the time, and volumes avoid them
			return fmt.Sprintf("slave %s has gone since, with its trash", s.Hostname)
		}
	}
	if sv.newestLoss.until.After(e.Time) {
		return fmt.Sprintf("slave %s may have purged a newer entry", sv.newestLoss.hostname)
	}
	return ""
}

// SharesOwner reports whether a volume has the entry's place in the same app or object.
func (e *Entry) SharesOwner(volumeID, role, path string) bool {
	return e.Owner != "" && e.Role == role && e.Path == path && e.Owner == OwnerOfVolume(volumeID)
}
