//go:build unix

package work

import (
	"os"

	"golang.org/x/sys/unix"
)

// isAppending reports whether a regular file was opened for appending, as by >> and nohup.
func isAppending(file *os.File) bool {
	flags, err := unix.FcntlInt(file.Fd(), unix.F_GETFL, 0)
	return err == nil && flags&unix.O_APPEND != 0
}
