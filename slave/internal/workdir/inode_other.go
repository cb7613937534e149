//go:build !linux

package workdir

import (
	"fmt"
	"io/fs"
	"os"

	"github.com/meros-project/meros/internal/base/osfile"
)

// FileIdentity returns a file's inode number, which is unique only among existing files.
func FileIdentity(_ *os.File, st fs.FileInfo) string {
	inode, _ := osfile.InodeOf(st)
	return fmt.Sprintf("%x", inode.Number)
}
