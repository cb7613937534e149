package procnet

import (
	"encoding/binary"
	"net/netip"
	"syscall"
)

// Listeners returns those of this network namespace, by sock_diag(7). Unlike the tables, that takes
// no longer with many connections. It omits what the kernel cannot list.
func Listeners() (all []Listener) {
	const listening, unconnected = 10, 7
	buf := make([]byte, 32<<10)
	for _, family := range []byte{syscall.AF_INET, syscall.AF_INET6} {
		all = appendListeners(all, buf, family, syscall.IPPROTO_TCP, listening)
		all = appendListeners(all, buf, family, syscall.IPPROTO_UDP, unconnected)
	}
	return all
}

func appendListeners(all []Listener, buf []byte, family, protocol, state byte) []Listener {
	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, syscall.NETLINK_INET_DIAG)
	if err != nil {
		return all
	}
	defer syscall.Close(fd)

	const sockDiagByFamily, header = 20, syscall.SizeofNlMsghdr
	var request [header + 56]byte // nlmsghdr, inet_diag_req_v2
	binary.NativeEndian.PutUint32(request[0:], uint32(len(request)))
	binary.NativeEndian.PutUint16(request[4:], sockDiagByFamily)
	binary.NativeEndian.PutUint16(request[6:], syscall.NLM_F_REQUEST|syscall.NLM_F_DUMP)
	request[header], request[header+1] = family, protocol
	binary.NativeEndian.PutUint32(request[header+4:], 1<<state)
	if syscall.Sendto(fd, request[:], 0, &syscall.SockaddrNetlink{Family: syscall.AF_NETLINK}) != nil {
		return all
	}
	for {
		n, _, err := syscall.Recvfrom(fd, buf, syscall.MSG_DONTWAIT) // each read queues the next part
		if err != nil {
			return all
		}
		messages, _ := syscall.ParseNetlinkMessage(buf[:n])
		for _, m := range messages {
			if m.Header.Type != sockDiagByFamily || len(m.Data) < 72 {
				return all
			}
			all = append(all, Listener{Address: listenerAddress(m.Data), UDP: protocol == syscall.IPPROTO_UDP,
				Inode: uint64(binary.NativeEndian.Uint32(m.Data[68:]))})
		}
	}
}

// listenerAddress reads an inet_diag_msg with its attributes.
func listenerAddress(m []byte) netip.AddrPort {
	const v6Only = 11 // INET_DIAG_SKV6ONLY
	ip := netip.AddrFrom4([4]byte(m[8:]))
	if m[0] == syscall.AF_INET6 {
		ip = netip.AddrFrom16([16]byte(m[8:])).Unmap()
	}
	for rest := m[72:]; ip == netip.IPv6Unspecified() && len(rest) > 4; {
		if binary.NativeEndian.Uint16(rest[2:]) == v6Only && rest[4] == 0 {
			ip = netip.IPv4Unspecified()
		}
		size := max(4, (int(binary.NativeEndian.Uint16(rest))+3)&^3)
		rest = rest[min(size, len(rest)):]
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(m[4:]))
}
