package ports

import (
	"io"
	"net/netip"
	"os"
	"strconv"
)

// HeldBy reports whether one of the processes that pids returns holds the client's end of a TCP
// connection in this network namespace. It calls pids only if there is such a connection. It is
// always false outside Linux.
func HeldBy(client, server netip.AddrPort, pids func() []int) bool {
	var inode uint64
	for try := 0; try < 2 && inode == 0; try++ { // the kernel may skip a line while the table changes
		eachTable(func(r io.Reader) {
			eachSocket(r, func(s socket) {
				local, _ := addressOf(s.local)
				remote, _ := addressOf(s.remote)
				if s.inode != 0 && local == plain(client) && remote == plain(server) {
					inode = s.inode
				}
			})
		})
	}
	if inode == 0 {
		return false
	}
	want := "socket:[" + strconv.FormatUint(inode, 10) + "]"
	for _, pid := range pids() {
		dir := "/proc/" + strconv.Itoa(pid) + "/fd/"
		descriptors, _ := os.ReadDir(dir) // the process may have ended
		for _, fd := range descriptors {
			if link, _ := os.Readlink(dir + fd.Name()); link == want {
				return true
			}
		}
	}
	return false
}
