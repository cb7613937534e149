package procnet

import "net/netip"

// A Listener is a TCP socket that listens, or a UDP socket that is not connected.
type Listener struct {
	Address netip.AddrPort // a socket that takes both IPv6 and IPv4 has the IPv4 wildcard
	UDP     bool
	Inode   uint64
}
