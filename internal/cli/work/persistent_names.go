package work

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/master/client"
)

// find returns the volume with an ID or a unique prefix of one, or the only volume of an app or an object.
// With whole, any one of an instance's volumes will do. The string is the name that was matched, in full.
func (inv *volumeList) find(name string, whole bool) (*volumeapi.Volume, string, error) {
	kind, owner := splitKind(name)
	if strings.HasPrefix(owner, "/") {
		kind = cmp.Or(kind, kindApp)
	}
	ownedBy := func(kind string) []*volumeapi.Volume {
		return inv.matching(whole, func(v *volumeapi.Volume) bool {
			id := strings.TrimPrefix(volumeOwner(v, kind), "/")
			return id != "" && strings.EqualFold(id, strings.TrimPrefix(owner, "/"))
		})
	}
	withID := inv.matching(whole, func(v *volumeapi.Volume) bool { return v.ID == name })
	for _, found := range [][]*volumeapi.Volume{withID, ownedBy(cmp.Or(kind, kindApp)), ownedBy(kind)} {
		if len(found) > 0 {
			return onlyVolume(name, name, found)
		}
	}

	withShortName := inv.matching(whole, func(v *volumeapi.Volume) bool {
		id := volumeOwner(v, kind)
		return id != "" && strings.EqualFold(path.Base(id), owner)
	})
	if len(withShortName) > 0 {
		return onlyVolume(name, volumeOwner(withShortName[0], kind), withShortName)
	}

	withPrefix := inv.matching(whole, func(v *volumeapi.Volume) bool { return name != "" && strings.HasPrefix(v.ID, name) })
	if len(withPrefix) == 1 {
		if err := acceptPrefix(inv.cmd, "volume", name, withPrefix[0].ID); err != nil {
			return nil, "", err
		}
	}
	if len(withPrefix) > 0 {
		return onlyVolume(name, withPrefix[0].ID, withPrefix)
	}
	return nil, "", cmp.Or(inv.MarathonErr, fmt.Errorf("volume %.200q: no such volume, and no app with one; meros volumes lists them", name))
}

// matching returns the volumes that pass a test. With whole, the first stands for all of its instance.
func (inv *volumeList) matching(whole bool, matches func(*volumeapi.Volume) bool) (found []*volumeapi.Volume) {
	for _, v := range inv.Volumes {
		covered := whole && v.Set != nil && len(found) > 0 && found[0].Set == v.Set
		if matches(v) && !covered {
			found = append(found, v)
		}
	}
	return found
}

func onlyVolume(name, matched string, found []*volumeapi.Volume) (*volumeapi.Volume, string, error) {
	if len(found) == 1 {
		return found[0], matched, nil
	}
	several := &client.AmbiguousError{Kind: "volume", Name: name}
	for _, v := range found {
		several.Candidates = append(several.Candidates, v.ID)
	}
	return nil, "", several
}

// volumeOwner returns the ID of the app or the object whose data a volume holds, or "". An empty
// kind stands for both.
func volumeOwner(v *volumeapi.Volume, kind string) string {
	switch {
	case v.Transient():
	case v.Set != nil && cmp.Or(kind, kindApp) == kindApp:
		return v.Owner
	case cmp.Or(kind, kindObject) == kindObject:
		return v.Object()
	}
	return ""
}
