package mountns

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
)

// MountOverlay mounts an overlay of at least one layer at target, without devices and, unless setuid is
// set, without setuid programs. For a caller that is not root, which needs namespaces of its own,
// the layers' extended attributes are named user.overlay.*.
func MountOverlay(o isolation.Overlay, target string, setuid bool) (err error) {
	var open []int
	defer func() {
		for _, fd := range open {
			_ = unix.Close(fd)
		}
	}()
	// Directories are named by descriptors: all names must fit in a page, and a path may contain separators.
	name := func(path string) string {
		if err != nil {
			return ""
		}
		var fd int
		if fd, err = unix.Open(path, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0); err != nil {
			err = &os.PathError{Op: "open", Path: path, Err: err}
			return ""
		}
		open = append(open, fd)
		return "/proc/self/fd/" + strconv.Itoa(fd)
	}
	var lower []string
	for n, l := range slices.Backward(o.Layers) {
		// overlayfs refuses a directory twice. A layer's highest use hides all of its lower ones.
		if !slices.Contains(o.Layers[n+1:], l) {
			lower = append(lower, name(l))
		}
	}
	// Without volatile, each unmount syncs the whole file system. No root directory outlives a reboot.
	options := "volatile,lowerdir=" + strings.Join(lower, ":") + ",upperdir=" + name(o.Upper) + ",workdir=" + name(o.Work)
	if err != nil {
		return err
	}
	if Rootless() {
		options += ",userxattr"
	}
	flags := uintptr(unix.MS_NODEV)
	if !setuid {
		flags |= unix.MS_NOSUID
	}
	if err := unix.Mount("overlay", target, "overlay", flags, options); err != nil {
		return fmt.Errorf("mount an overlay of %d layers: %w", len(o.Layers), err)
	}
	return nil
}
