package image

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/isolation"
)

// A layer may hold tmp/file without an entry for tmp. Such an implied directory is unpacked as
// root's with mode 0755, and would hide the owner and mode that a lower layer gave it. Images share
// layers, so the layer cannot be corrected; each container's root directory is.

// maxImplied bounds the names of a layer's implied directories, in bytes. Deeper ones are left out.
const maxImplied = 256 << 10

// A directoryListing records each path of an archive, and whether it has an entry of its own.
type directoryListing map[string]bool

func (l *directoryListing) add(name string) {
	if *l == nil {
		*l = directoryListing{}
	}
	(*l)[name] = true
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if _, known := (*l)[dir]; known {
			return
		}
		(*l)[dir] = false
	}
}

// implied returns the directories without an entry, the shallowest first.
func (l directoryListing) implied() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(l)) {
		if !l[name] && utf8.ValidString(name) {
			names = append(names, name)
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return strings.Count(a, "/") - strings.Count(b, "/") })
	size := 0
	for i, name := range names {
		if size += len(name) + 3; size > maxImplied {
			return names[:i]
		}
	}
	return names
}

// dirAttributes are a directory's owner and mode in an image.
type dirAttributes struct {
	uid, gid int
	mode     fs.FileMode
}

// inheritedAttributes returns the directories that the highest layer which has them only implies,
// with the differing attributes that they inherit from a lower one.
func inheritedAttributes(layers []string, infos []layerInfo) (map[string]dirAttributes, error) {
	candidates := map[string]bool{}
	for _, info := range infos[min(1, len(infos)):] {
		for _, name := range info.Implied {
			candidates[name] = true
		}
	}
	if len(candidates) == 0 {
		return nil, nil
	}
	declared, hidden := map[string]dirAttributes{}, map[string]dirAttributes{}
	for i, dir := range layers {
		root, err := os.OpenRoot(dir)
		if err != nil {
			return nil, err
		}
		implied, removed, opaque := setOf(infos[i].Implied), setOf(infos[i].Removed), setOf(infos[i].Opaque)
		for name := range candidates {
			st, err := root.Lstat(name)
			replaced := err == nil && !st.IsDir() || errors.Is(err, syscall.ENOTDIR)
			if replaced || within(name, removed) || within(path.Dir(name), opaque) {
				delete(declared, name)
				delete(hidden, name)
			}
			if err != nil || replaced {
				continue
			}
			inode, _ := osfile.InodeOf(st)
			own := dirAttributes{inode.UID, inode.GID, st.Mode()}
			delete(hidden, name)
			if lower, ok := declared[name]; !ok || !implied[name] {
				declared[name] = own
			} else if lower != own {
				hidden[name] = lower
			}
		}
		_ = root.Close()
	}
	return hidden, nil
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// within reports whether name or a directory above it is in the set.
func within(name string, set map[string]bool) bool {
	for ; !set[name]; name = path.Dir(name) {
		if name == "." || name == "/" {
			return false
		}
	}
	return true
}

// restoreInherited gives the directories of an assembled root their inherited attributes.
func (u *unpackedImage) restoreInherited(dir string, ids *isolation.IDMap) error {
	if len(u.inherited) == 0 {
		return nil
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for name, a := range u.inherited {
		if st, err := root.Lstat(name); err != nil || !st.IsDir() {
			continue // a higher layer has put a link above it
		}
		if os.Geteuid() == 0 {
			uid, gid := hostOwner(ids, a.uid, a.gid)
			if err := root.Lchown(name, uid, gid); err != nil {
				return err
			}
		}
		if err := root.Chmod(name, a.mode); err != nil {
			return err
		}
	}
	return nil
}
