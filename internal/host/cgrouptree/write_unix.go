//go:build unix

package cgrouptree

import (
	"fmt"
	"io/fs"
	"syscall"

	"github.com/meros-project/meros/internal/base/procfs"
)

// writeAll writes values to one file, one after the other. An os.File would cost each start several
// times as much as what is done with it.
func (realKernel) writeAll(path string, values ...string) error {
	fd, err := procfs.OpenFile(path, syscall.O_WRONLY)
	if err != nil {
		return err
	}
	defer syscall.Close(fd)
	for _, value := range values {
		_, err := syscall.Write(fd, []byte(value))
		for err == syscall.EINTR {
			_, err = syscall.Write(fd, []byte(value))
		}
		if err != nil {
			return fmt.Errorf("%q: %w", value, &fs.PathError{Op: "write", Path: path, Err: err})
		}
	}
	return nil
}
