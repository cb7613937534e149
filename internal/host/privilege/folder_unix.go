//go:build unix

package privilege

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// openFolder opens a directory that is no link to one.
func openFolder(path string) (*os.File, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	switch err {
	case nil:
		return os.NewFile(uintptr(fd), path), nil
	case unix.ELOOP, unix.ENOTDIR:
		return nil, fmt.Errorf("%q: is a symbolic link or not a directory (allowed: a directory)", path)
	}
	return nil, &os.PathError{Op: "open", Path: path, Err: err}
}
