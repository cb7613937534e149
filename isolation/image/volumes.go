package image

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"syscall"

	"github.com/meros-project/meros/isolation"
)

// makeVolumes creates the directories of the image's VOLUMEs. Whatever the image has at such a path
// stays as it is.
func makeVolumes(root *os.File, plan *isolation.Plan, s *runSettings, ids *isolation.IDMap) error {
	mounted := map[string]bool{}
	for _, m := range plan.Mounts {
		mounted[path.Clean(m.Target)] = true
	}

	uid, gid := hostOwner(ids, 0, 0)
	for _, volume := range slices.Sorted(maps.Keys(s.Volumes)) {
		dir := path.Join("/", volume)
		if within(dir, mounted) { // the mount may be a file
			continue
		}
		if ns := plan.Namespaces; ns != nil && ns.Overlay != nil {
			ns.Overlay.Directories = append(ns.Overlay.Directories, dir)
			continue
		}
		err := makeIn(root, dir, uid, gid)
		isFileOrBrokenLink := errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ELOOP)
		if err != nil && !isFileOrBrokenLink {
			return fmt.Errorf("its volume %.200q cannot be made: %w", volume, err)
		}
	}
	return nil
}
