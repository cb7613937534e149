package ports

import (
	"io"
	"math"
	"net/netip"

	"github.com/meros-project/meros/internal/base/procnet"
)

// HeldBy reports whether one of the processes that pids returns holds the client's end of a TCP
// connection in this network namespace. It calls pids only if there is such a connection. It is
// always false outside Linux.
func HeldBy(client, server netip.AddrPort, pids func() []int) bool {
	var inode uint64
	for try := 0; try < 2 && inode == 0; try++ { // the kernel may skip a line while the table changes
		procnet.EachTable(func(r io.Reader) {
			procnet.EachSocket(r, func(s procnet.Socket) {
				local, _ := procnet.AddressOf(s.Local)
				remote, _ := procnet.AddressOf(s.Remote)
				if s.Inode != 0 && local == procnet.Plain(client) && remote == procnet.Plain(server) {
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
		eachSocket(pid, math.MaxInt, func(open uint64) { held = held || open == inode })
		if held {
			return true
		}
	}
	return false
}
