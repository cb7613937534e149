//go:build !linux

package probes

import (
	"context"
	"net"
)

// dialWithin connects to an address in the network of a process, which is the machine's.
func dialWithin(ctx context.Context, _ int, address string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "tcp4", address)
}
