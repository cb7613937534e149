package testenv

import (
	"os"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// Inherit copies this process's descriptors of a file, as a child has them between its fork and its
// exec. The copies share the locks of the originals, and are closed when the test ends.
func Inherit(t testing.TB, file os.FileInfo) (copies []*os.File) {
	t.Helper()
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}

	var originals []int
	for _, entry := range open {
		if info, err := os.Stat("/proc/self/fd/" + entry.Name()); err == nil && os.SameFile(info, file) {
			fd, _ := strconv.Atoi(entry.Name())
			originals = append(originals, fd)
		}
	}

	for _, original := range originals {
		fd, err := unix.FcntlInt(uintptr(original), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			continue // it has just been closed
		}
		inherited := os.NewFile(uintptr(fd), file.Name())
		t.Cleanup(func() { _ = inherited.Close() })
		copies = append(copies, inherited)
	}
	return copies
}
