package workdir

import (
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// FileIdentity returns a file's inode number with its birth time, if known, because inode numbers
// are reused.
func FileIdentity(f *os.File, _ fs.FileInfo) string {
	var st unix.Statx_t
	if unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_INO|unix.STATX_BTIME, &st) != nil {
		return "0"
	}
	return fmt.Sprintf("%x-%x-%x", st.Ino, uint64(st.Btime.Sec), st.Btime.Nsec)
}
