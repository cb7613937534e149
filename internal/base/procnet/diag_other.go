//go:build !linux

package procnet

import "net/netip"

func askKernel(_, _ netip.AddrPort) (uid int, ok bool) { return 0, false }
