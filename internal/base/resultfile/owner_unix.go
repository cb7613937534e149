//go:build unix

package resultfile

import (
	"io/fs"
	"syscall"
)

// plainFileOnly keeps an open from following a link and from waiting on a pipe.
const plainFileOnly = syscall.O_NOFOLLOW | syscall.O_NONBLOCK

func sameOwner(a, b fs.FileInfo) bool {
	return a.Sys().(*syscall.Stat_t).Uid == b.Sys().(*syscall.Stat_t).Uid
}
