package outputfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// isOnRootMount reports false if the kernel is too old to tell.
func isOnRootMount(file *os.File) bool {
	var open, root unix.Statx_t
	known := unix.Statx(int(file.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_MNT_ID, &open) == nil &&
		unix.Statx(unix.AT_FDCWD, "/", 0, unix.STATX_MNT_ID, &root) == nil
	return known && open.Mask&root.Mask&unix.STATX_MNT_ID != 0 && open.Mnt_id == root.Mnt_id
}
