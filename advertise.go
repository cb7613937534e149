package meros

import (
	"context"
	"fmt"
	"net"

	"github.com/meros-project/meros/slave"
)

// advertiseSlave gives the slave the node's advertised host, which is the one in its certificate.
// A slave that was given a specific address of its own keeps that.
func (n *Node) advertiseSlave(ctx context.Context, cfg *slave.Config) error {
	if cfg.Advertise != "" || cfg.Network != nil {
		return nil
	}
	listen := cfg.Listen
	if cfg.Listener != nil {
		listen = cfg.Listener.Addr().String()
	}
	host, port, err := net.SplitHostPort(listen)
	wildcard := err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
	derived := n.cfg.Slave.Listen == "" && cfg.Listener == nil
	inheritsName := wildcard && n.cfg.Advertise != ""
	if !derived && !inheritsName {
		return nil
	}
	if port != "0" {
		name, _, _ := net.SplitHostPort(n.Addr())
		cfg.Advertise = net.JoinHostPort(name, port)
		return nil
	}
	if cfg.Listener, err = new(net.ListenConfig).Listen(ctx, "tcp", listen); err != nil {
		return fmt.Errorf("meros: open the slave's port: %w", err)
	}
	cfg.Advertise = withPortOf(cfg.Listener, n.Addr())
	return nil
}
