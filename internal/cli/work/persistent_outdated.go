package work

import (
	"fmt"
	"slices"
)

// whyOutdated says why the owner of an entry may have had newer data, or returns "". An outdated entry
// looks like any other, and a database that starts on it has silently lost its later writes.
// It uses what askForTrash has found.
func (inv *volumeList) whyOutdated(e *trashEntry) string {
	if len(inv.trashUnknown) > 0 {
		return fmt.Sprintf("slave %s could not be asked for newer entries", slices.Min(inv.trashUnknown))
	}

	instances := 0
	for _, v := range inv.volumes {
		if !e.sharesOwner(v.ID, v.Role, v.Path) {
			continue
		}
		isItsEntry := func(other *trashEntry) bool { return other.Volume == v.ID && other.Reason != "replaced" }
		if v.State != "deleting" && v.State != "orphaned" {
			instances++
		} else if !slices.ContainsFunc(inv.trash, isItsEntry) {
			return fmt.Sprintf("%v is not in the trash yet", v)
		}
	}

	for _, other := range inv.trash {
		sameInstance := other.Volume == e.Volume || instances <= 1 && e.sharesOwner(other.Volume, other.Role, other.Path)
		maySupersede := other.Reason == "unknown" || sameInstance && other.Reason != "moved"
		if maySupersede && other.Time.After(e.Time) {
			return fmt.Sprintf("entry %s is newer", other.ID)
		}
	}

	if e.Copied {
		return "it was recovered or saved before"
	}
	for _, s := range inv.gone {
		if !s.Ephemeral && s.Since.After(e.Time) { // ephemeral slaves go all the time, and volumes avoid them
			return fmt.Sprintf("slave %s has gone since, with its trash", s.Hostname)
		}
	}
	return ""
}

// sharesOwner reports whether a volume has the entry's place in the same app or object.
func (e *trashEntry) sharesOwner(volumeID, role, path string) bool {
	return e.Owner != "" && e.Owner == ownerOfVolume(volumeID) && e.Role == role && e.Path == path
}

// describeEntry names an entry in advice to recover it.
func (inv *volumeList) describeEntry(e *trashEntry) string {
	if why := inv.whyOutdated(e); why != "" {
		return fmt.Sprintf("%v, which may be outdated because %s", e, why)
	}
	return e.String()
}
