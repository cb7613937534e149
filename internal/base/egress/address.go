// Package egress guards connections to hosts that a task or an API client chose, against
// server-side request forgery. The fetcher, the image puller and the webhook sender share its one
// list of forbidden addresses.
package egress

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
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

const metadataName = "metadata.google.internal"

var (
	thisNetwork = netip.MustParsePrefix("0.0.0.0/8")
	reserved    = netip.MustParsePrefix("240.0.0.0/4")
	shared      = netip.MustParsePrefix("100.64.0.0/10")
	nat64       = netip.MustParsePrefix("64:ff9b::/96")
	sixToFour   = netip.MustParsePrefix("2002::/16")
	compatible  = netip.MustParsePrefix("::/96")
)

// classify returns the scope of an address and a description for messages.
func classify(a netip.Addr) (Scope, string) {
	a = a.Unmap().WithZone("")
	switch b := a.As16(); {
	case !a.IsValid() || a.IsUnspecified() || thisNetwork.Contains(a):
		return Forbidden, "an unspecified address"
	case a.IsLoopback():
		return Loopback, "a loopback address"
	case slices.Contains(metadata, a):
		return Forbidden, "a metadata service's address"
	case nat64.Contains(a) || compatible.Contains(a): // these two embed an IPv4 address
		return classify(netip.AddrFrom4([4]byte(b[12:])))
	case sixToFour.Contains(a):
		return classify(netip.AddrFrom4([4]byte(b[2:6])))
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

// A RefusedError reports a host that a Policy does not allow.
type RefusedError struct {
	host, kind string
	fromPublic bool
}

func (e *RefusedError) Error() string {
	if e.fromPublic {
		return fmt.Sprintf("a public address redirects to %s, %s, which this slave does not allow", e.host, e.kind)
	}
	return fmt.Sprintf("%s is %s, which this slave does not allow", e.host, e.kind)
}

// A Policy says which addresses may be connected to. The zero value allows public and private ones.
type Policy struct {
	// Allow lists addresses that are allowed whatever their scope.
	Allow []netip.Prefix
	// Loopback allows loopback addresses.
	Loopback bool
	// FromPublic marks a redirect from a public address, which may lead to public addresses only.
	FromPublic bool
}

// Check returns the scope of an address, and a *RefusedError if it is not allowed.
func (p Policy) Check(a netip.Addr) (Scope, error) {
	a = a.Unmap()
	scope, kind := classify(a)
	listed := slices.ContainsFunc(p.Allow, func(prefix netip.Prefix) bool { return prefix.Contains(a.WithZone("")) })
	if listed || scope == Public || !p.FromPublic && (scope == Private || scope == Loopback && p.Loopback) {
		return scope, nil
	}
	return scope, &RefusedError{a.String(), kind, p.FromPublic}
}

// isNumeric reports whether C resolvers and proxies may read a name as an IPv4 address, such as
// 0x7f.2. No top-level domain is a number.
func isNumeric(name string) bool {
	last := name[strings.LastIndexByte(name, '.')+1:]
	if hex, ok := strings.CutPrefix(last, "0x"); ok {
		return strings.Trim(hex, "0123456789abcdef") == ""
	}
	return last != "" && strings.Trim(last, "0123456789") == ""
}

// CheckHost refuses what can be refused without a DNS lookup. host has no port.
func (p Policy) CheckHost(host string) error {
	name := strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
	if a, err := netip.ParseAddr(name); err == nil {
		_, err = p.Check(a)
		return err
	}
	switch {
	case name == metadataName:
		return &RefusedError{name, "a metadata service's name", p.FromPublic}
	case isNumeric(name):
		return &RefusedError{name, "an address in a non-standard notation", p.FromPublic}
	}
	return nil
}

// Control is a net.Dialer's ControlContext. It sees the resolved address, so a name that changes
// its address cannot bypass the policy.
func (p Policy) Control(_ context.Context, _, address string, _ syscall.RawConn) error {
	_, err := p.checkAddress(address)
	return err
}

func (p Policy) checkAddress(address string) (Scope, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return Forbidden, err
	}
	return p.Check(at.Addr())
}
