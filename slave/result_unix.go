//go:build unix

package slave

import (
	"io/fs"
	"os"
	"syscall"
)

// chownLike gives a file the owner of another.
func chownLike(f *os.File, other fs.FileInfo) error {
	if st, ok := other.Sys().(*syscall.Stat_t); ok && int(st.Uid) != os.Geteuid() {
		return f.Chown(int(st.Uid), int(st.Gid))
	}
	return nil
}
