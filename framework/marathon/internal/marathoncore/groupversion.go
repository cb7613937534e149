package marathoncore

import (
	"encoding/json"
	"slices"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// A groupVersion holds a group's own settings, apart from its contents, from a point in time.
type groupVersion struct {
	at   spec.Time
	info *spec.GroupInfo // nil: the group exists only while it has contents
	// emptied marks a nil info that is left by the deletion of the group's last member. Clients still
	// see the group, but it takes no ID and no share, and expires like a deleted one.
	emptied bool
}

// A storedGroup is a groupVersion in the store; nil for a deletion.
type storedGroup struct {
	spec.GroupInfo
	Emptied bool `json:"emptied,omitempty"`
}

// shown reports whether clients see the group even if it has no members.
func (v groupVersion) shown() bool { return v.info != nil || v.emptied }

func (v groupVersion) entry(id string) Change {
	if v.emptied {
		return entry(groupKey(id, v.at), storedGroup{Emptied: true})
	}
	return entry(groupKey(id, v.at), v.info)
}

// groupVersions are those of a group, ascending.
func (c *Core) groupVersions(id string) []groupVersion {
	all, _ := c.groups.Get(id)
	return all
}

func (c *Core) setGroup(id string, versions []groupVersion) {
	if len(versions) == 0 {
		c.groups.Delete(id)
	} else {
		c.groups.Set(id, versions)
	}
	if len(versions) > 0 && versions[len(versions)-1].info == nil {
		c.totals.deletedGroups.Insert(id)
	} else {
		c.totals.deletedGroups.Delete(id)
	}
}

// asOf returns the index of the version at a time, or of the latest for 0. It returns -1 if none.
func asOf(versions []groupVersion, at spec.Time) int {
	n := len(versions) - 1
	for at != 0 && n >= 0 && versions[n].at > at {
		n--
	}
	return n
}

// groupAsOf returns a group's own settings at a time, or the latest for 0. It returns nil if none.
func (c *Core) groupAsOf(id string, at spec.Time) *spec.GroupInfo {
	all := c.groupVersions(id)
	if n := asOf(all, at); n >= 0 {
		return all[n].info
	}
	return nil
}

func (c *Core) loadGroup(e Entry) error {
	id, at, err := versionOf(e.Key[len(groupPrefix):])
	if err != nil {
		return err
	}
	var s *storedGroup
	if err := json.Unmarshal(e.Value, &s); err != nil {
		return err
	}
	v := groupVersion{at: at, emptied: s != nil && s.Emptied}
	if s != nil && !s.Emptied {
		v.info = &s.GroupInfo
	}
	all := append(c.groupVersions(id), v)
	slices.SortFunc(all, func(x, y groupVersion) int { return int(x.at - y.at) })
	c.setGroup(id, all)
	c.addRootVersion(at)
	return nil
}

// addRootVersion records a version of the root group.
func (c *Core) addRootVersion(at spec.Time) {
	c.last = max(c.last, at)
	if i, found := slices.BinarySearch(c.roots, at); !found {
		c.roots = slices.Insert(c.roots, i, at)
		c.roots = c.roots[max(0, len(c.roots)-c.cfg.MaxVersions):]
	}
}
