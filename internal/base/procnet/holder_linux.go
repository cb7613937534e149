package procnet

import (
	"io"
	"math"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/procfs"
)

// HeldBy reports whether one of the processes that pids returns holds the client's end of a TCP
// connection in this network namespace. It calls pids only if there is such a connection. It is
// always false outside Linux.
func HeldBy(client, server netip.AddrPort, pids func() []int) bool {
	var inode uint64
	for try := 0; try < 2 && inode == 0; try++ { // the kernel may skip a line while the table changes
		EachTable(func(r io.Reader) {
			EachSocket(r, func(s Socket) {
				local, _ := AddressOf(s.Local)
				remote, _ := AddressOf(s.Remote)
				if s.Inode != 0 && local == Plain(client) && remote == Plain(server) {
					inode = s.Inode
				}
			})
		})
	}
	if inode == 0 {
		return false
	}
	for _, pid := range pids() {
		held := false
		EachOpenSocket(pid, math.MaxInt, func(open uint64) { held = held || open == inode })
		if held {
			return true
		}
	}
	return false
}

// EachOpenSocket calls f for the sockets among at most left descriptors of a process, and returns how many are left.
func EachOpenSocket(pid, left int, f func(inode uint64)) int {
	procfs.AsOwner(pid, func() { left = eachVisibleSocket(pid, left, f) })
	return left
}

func eachVisibleSocket(pid, left int, f func(inode uint64)) int {
	fds := "/proc/" + strconv.Itoa(pid) + "/fd"
	dir, err := os.Open(fds)
	if err != nil {
		return left // it has ended, or is not the slave's to look at
	}
	defer dir.Close()
	for left > 0 {
		names, _ := dir.Readdirnames(min(left, 1024))
		if len(names) == 0 {
			break
		}
		left -= len(names)
		for _, name := range names {
			target, _ := os.Readlink(fds + "/" + name)
			number, is := strings.CutPrefix(target, "socket:[")
			if !is {
				continue
			}
			inode, _ := strconv.ParseUint(strings.TrimSuffix(number, "]"), 10, 64)
			f(inode)
		}
	}
	return left
}
