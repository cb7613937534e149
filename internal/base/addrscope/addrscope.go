// Package addrscope classifies IP addresses. It is apart from package egress, whose proxy support a
// master does not link.
package addrscope

import (
	"net/netip"
	"slices"
)

// A Scope says from where an address can be reached.
type Scope int

// The scopes, from the widest to the narrowest.
const (
	Public    Scope = iota
	Private         // within a site
	Loopback        // this machine
	Forbidden       // link-local, multicast, unspecified, reserved, or a cloud's metadata service
)

// metadata lists the metadata services that are not link-local.
var metadata = []netip.Addr{
	netip.MustParseAddr("100.100.100.200"), netip.MustParseAddr("168.63.129.16"), netip.MustParseAddr("192.0.0.192"),
	netip.MustParseAddr("fd00:ec2::254"), netip.MustParseAddr("fd20:ce::254"),
}

var (
	thisNetwork = netip.MustParsePrefix("0.0.0.0/8")
	reserved    = netip.MustParsePrefix("240.0.0.0/4")
	shared      = netip.MustParsePrefix("100.64.0.0/10")
	nat64       = netip.MustParsePrefix("64:ff9b::/96")
	sixToFour   = netip.MustParsePrefix("2002::/16")
	compatible  = netip.MustParsePrefix("::/96")
)

// Classify returns the scope of an address and a description for messages.
func Classify(a netip.Addr) (Scope, string) {
	a = a.Unmap().WithZone("")
	switch b := a.As16(); {
	case !a.IsValid() || a.IsUnspecified() || thisNetwork.Contains(a):
		return Forbidden, "an unspecified address"
	case a.IsLoopback():
		return Loopback, "a loopback address"
	case slices.Contains(metadata, a):
		return Forbidden, "a metadata service's address"
	case nat64.Contains(a) || compatible.Contains(a): // these two embed an IPv4 address
		return Classify(netip.AddrFrom4([4]byte(b[12:])))
	case sixToFour.Contains(a):
		return Classify(netip.AddrFrom4([4]byte(b[2:6])))
	case a.IsLinkLocalUnicast():
		return Forbidden, "a link-local address"
	case a.IsMulticast():
		return Forbidden, "a multicast address"
	case reserved.Contains(a):
		return Forbidden, "a reserved address"
	case a.IsPrivate() || shared.Contains(a):
		return Private, "a private address"
	}
	return Public, "a public address"
}
