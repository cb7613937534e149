package supervisor

import (
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// memoryBases are the usual file systems in memory that last until a reboot. /run/user is not among
// them: it is removed at logout, while tasks may still run.
var memoryBases = []string{"/run", "/dev/shm"}

// A file system in memory is used only with minFreeBytes free bytes and minFreeInodes free inodes,
// so that its containers can always record their results.
const minFreeBytes, minFreeInodes = 16 << 20, 4096

// MemoryDir returns a value for Config.Memory, which is the same for the same name until a reboot.
// The directory need not exist. The result is empty without root, or without a safe file system.
func MemoryDir(name string) string {
	if os.Geteuid() != 0 {
		return ""
	}
	return memoryDir(memoryBases, name)
}

func memoryDir(bases []string, name string) string {
	for _, base := range bases {
		dir := filepath.Join(base, memoryParent, name)
		if st, err := os.Lstat(dir); err == nil && st.IsDir() && isPrivateDir(filepath.Dir(dir)) {
			return dir // even if it is full: it may hold containers
		}
	}
	for _, base := range bases {
		above := filepath.Join(base, memoryParent)
		if !inMemory(base) || !hasRoom(base) {
			continue
		}
		if err := os.Mkdir(above, 0o711); err == nil || isPrivateDir(above) {
			return filepath.Join(above, name)
		}
	}
	return ""
}

// inMemory reports whether a directory is on a tmpfs.
func inMemory(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && st.Type == unix.TMPFS_MAGIC
}

// hasRoom reports whether a file system is writable and has minFreeBytes and minFreeInodes free.
func hasRoom(dir string) bool {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil || st.Flags&unix.ST_RDONLY != 0 {
		return false
	}
	return (st.Blocks == 0 || st.Bavail*uint64(st.Bsize) >= minFreeBytes) && (st.Files == 0 || st.Ffree >= minFreeInodes)
}

// isPrivateDir reports whether a directory belongs to this user, and no other can write to it.
func isPrivateDir(dir string) bool {
	st, err := os.Lstat(dir)
	if err != nil || !st.IsDir() || st.Mode().Perm()&0o022 != 0 {
		return false
	}
	sys, ok := st.Sys().(*syscall.Stat_t)
	return ok && int(sys.Uid) == os.Geteuid()
}
