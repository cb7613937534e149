//go:build !linux

package procnet

import "net/netip"

// HeldBy reports whether one of some processes holds a TCP connection. It is always false outside Linux.
func HeldBy(_, _ netip.AddrPort, _ func() []int) bool { return false }
