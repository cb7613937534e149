//go:build !linux

package procnet

import "net/netip"

func askKernel(_, _ netip.AddrPort) (Owner, bool) { return Owner{}, false }
