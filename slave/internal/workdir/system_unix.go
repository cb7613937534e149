//go:build unix

package workdir

import (
	"io/fs"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/osfile"
)

// DiskUsage returns the used share of a disk's blocks or of its inodes, whichever is larger.
func DiskUsage(dir string) (float64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, err
	}
	return usedShare(&st), nil
}

func usedShare(st *unix.Statfs_t) (share float64) {
	used := float64(st.Blocks) - float64(st.Bfree)
	if all := used + float64(st.Bavail); all > 0 { // without the blocks that are reserved for root
		share = used / all
	}
	return max(share, inodeUsage(st))
}

func inodeUsage(st *unix.Statfs_t) float64 {
	if st.Files == 0 { // some file systems have no limit
		return 0
	}
	return 1 - float64(st.Ffree)/float64(st.Files)
}

// SpaceOf returns the space on the disk of dir.
func SpaceOf(dir string) Space {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return Space{}
	}
	return Space{Free: st.Bavail * uint64(st.Bsize), Total: st.Blocks * uint64(st.Bsize), NoInodes: lacksInodes(&st),
		Used: (st.Blocks - st.Bfree) * uint64(st.Bsize), InodeUsage: inodeUsage(&st),
		OutOfInodes: st.Files > 0 && st.Ffree < minFreeInodes/4}
}

// lacksInodes reports whether fewer than a twentieth of the inodes are free, within the bounds
// minFreeInodes and lowInodes. A sandbox takes several, and a task needs more of its own.
func lacksInodes(st *unix.Statfs_t) bool {
	return st.Files > 0 && st.Ffree < min(max(st.Files/20, minFreeInodes), lowInodes)
}

// Touch sets the modification time of path to now. It does not follow a link.
func Touch(path string) error {
	return unix.UtimesNanoAt(unix.AT_FDCWD, path, nil, unix.AT_SYMLINK_NOFOLLOW)
}

// OwnerOf returns the user ID of a file, if it is known.
func OwnerOf(st fs.FileInfo) (int, bool) {
	inode, ok := osfile.InodeOf(st)
	return inode.UID, ok
}

// AllocatedBytes returns the space that a file takes, which for a sparse one is less than its size.
func AllocatedBytes(info fs.FileInfo) uint64 {
	return uint64(info.Sys().(*syscall.Stat_t).Blocks) * 512
}
