package outputfile

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// isOnRootMount reports false if the kernel is too old to tell.
func isOnRootMount(file *os.File) bool {
	var open, root unix.Statx_t
	known := unix.Statx(int(file.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_MNT_ID, &open) == nil &&
		unix.Statx(unix.AT_FDCWD, "/", 0, unix.STATX_MNT_ID, &root) == nil
	return known && open.Mask&root.Mask&unix.STATX_MNT_ID != 0 && open.Mnt_id == root.Mnt_id
}

// isOnPrivateShm looks the file's device up in the table of mounts.
func isOnPrivateShm(file *os.File) bool {
	var open unix.Statx_t
	if unix.Statx(int(file.Fd()), "", unix.AT_EMPTY_PATH, 0, &open) != nil {
		return false
	}

	device := fmt.Sprintf(" %d:%d ", open.Dev_major, open.Dev_minor)
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	for mount := range strings.Lines(string(mounts)) {
		if strings.Contains(mount, device) {
			return strings.Contains(mount, " - tmpfs "+PrivateShm+" ")
		}
	}
	return false
}
