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

	"github.com/meros-project/meros/internal/base/addrscope"
)

// A Scope says from where an address can be reached.
type Scope = addrscope.Scope

// The scopes, from the widest to the narrowest.
const (
	Public    = addrscope.Public
	Private   = addrscope.Private
	Loopback  = addrscope.Loopback
	Forbidden = addrscope.Forbidden
)

const metadataName = "metadata.google.internal"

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
	scope, kind := addrscope.Classify(a)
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
