package journal

import "golang.org/x/sys/unix"

// preallocate reserves disk blocks for length bytes at offset, without changing the file's size.
func preallocate(fd uintptr, offset, length int64) error {
	return unix.Fallocate(int(fd), unix.FALLOC_FL_KEEP_SIZE, offset, length)
}
