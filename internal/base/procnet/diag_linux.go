package procnet

import (
	"encoding/binary"
	"net/netip"
	"syscall"
)

// askKernel looks one socket up by sock_diag(7), which takes microseconds where reading the tables
// takes milliseconds. It returns false if the socket is not found, or the kernel lacks inet_diag.
func askKernel(client, server netip.AddrPort) (Owner, bool) {
	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, syscall.NETLINK_INET_DIAG)
	if err != nil {
		return Owner{}, false
	}
	defer syscall.Close(fd)

	const sockDiagByFamily, header = 20, syscall.SizeofNlMsghdr
	var request [header + 56]byte // nlmsghdr, inet_diag_req_v2
	binary.NativeEndian.PutUint32(request[0:], uint32(len(request)))
	binary.NativeEndian.PutUint16(request[4:], sockDiagByFamily)
	binary.NativeEndian.PutUint16(request[6:], syscall.NLM_F_REQUEST)
	request[header], request[header+1] = syscall.AF_INET6, syscall.IPPROTO_TCP
	if client.Addr().Is4() {
		request[header] = syscall.AF_INET
	}
	id := request[header+8:] // inet_diag_sockid
	binary.BigEndian.PutUint16(id[0:], client.Port())
	binary.BigEndian.PutUint16(id[2:], server.Port())
	copy(id[4:], client.Addr().AsSlice())
	copy(id[20:], server.Addr().AsSlice())
	binary.NativeEndian.PutUint64(id[40:], ^uint64(0)) // no cookie
	if syscall.Sendto(fd, request[:], 0, &syscall.SockaddrNetlink{Family: syscall.AF_NETLINK}) != nil {
		return Owner{}, false
	}

	var reply [1024]byte // nlmsghdr, inet_diag_msg; it is queued before Sendto returns
	n, _, err := syscall.Recvfrom(fd, reply[:], syscall.MSG_DONTWAIT)
	if err != nil || n < header+72 || binary.NativeEndian.Uint16(reply[4:]) != sockDiagByFamily {
		return Owner{}, false
	}
	message := reply[header:]
	// The kernel falls back to a listener on the client's port, and a closed socket has no inode.
	connected := binary.BigEndian.Uint16(message[6:]) == server.Port()
	owner := Owner{UID: int(binary.NativeEndian.Uint32(message[64:])), Inode: uint64(binary.NativeEndian.Uint32(message[68:]))}
	return owner, connected && owner.Inode != 0
}
