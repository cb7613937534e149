package files

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// createWhole writes a file without a name and then links it, which changes the directory once where a
// rename changes it three times. It reports false and leaves nothing if the name is taken, the file
// system has no O_TMPFILE, or anything else fails.
func createWhole(t Target) bool {
	parent := t.parents.file()
	if parent == nil {
		return false
	}
	dir := int(parent.Fd())
	fd, err := unix.Openat(dir, ".", unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, uint32(t.Mode.Perm()))
	if err != nil {
		return false
	}
	if n, _ := unix.Write(fd, t.data); n != len(t.data) {
		_ = unix.Close(fd)
		return false
	}
	self := "/proc/self/fd/" + strconv.Itoa(fd)
	if t.Modified != 0 {
		times := []unix.Timespec{{Nsec: unix.UTIME_OMIT}, unix.NsecToTimespec(t.Modified)}
		_ = unix.UtimesNano(self, times) // not every file system allows it
	}
	linked := unix.Linkat(unix.AT_FDCWD, self, dir, t.Name, unix.AT_SYMLINK_FOLLOW) == nil
	if err := unix.Close(fd); err != nil && linked {
		_ = t.Dir.Remove(t.Name)
		return false
	}
	return linked
}

// file returns the directory of the last path, or nil if locate returned the whole path.
func (c *parentCache) file() *os.File {
	if c.opened == nil && c.dir != nil {
		c.opened, _ = c.dir.Open(".")
	}
	return c.opened
}
