package procfs

import (
	"errors"
	"io/fs"
	"os"
)

// OpenFile fails: Windows has no descriptors.
func OpenFile(path string, _ int) (int, error) {
	return -1, &fs.PathError{Op: "open", Path: path, Err: errors.ErrUnsupported}
}

// ReadFile is os.ReadFile.
func ReadFile(path string) ([]byte, error) { return os.ReadFile(path) }
