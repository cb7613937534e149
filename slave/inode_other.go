//go:build !linux

package slave

import (
	"fmt"
	"io/fs"
	"os"

	"github.com/meros-project/meros/internal/base/osfile"
)

// fileIdentity returns a file's inode number, which is unique only among existing files.
func fileIdentity(_ *os.File, st fs.FileInfo) string {
	inode, _ := osfile.InodeOf(st)
	return fmt.Sprintf("%x", inode.Number)
}
