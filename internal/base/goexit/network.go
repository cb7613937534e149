package goexit

import (
	"context"
	"net"
)

// A Network opens connections for a node or a framework.
type Network interface {
	Listen(ctx context.Context, address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// GuardDials returns n, except that a Dial that exits its goroutine fails and is reported to exited.
// Too many goroutines dial to guard each. Nil stays nil.
func GuardDials(n Network, exited func(error)) Network {
	if n == nil {
		return nil
	}
	return guardedNetwork{n, exited}
}

type guardedNetwork struct {
	Network
	exited func(error)
}

func (n guardedNetwork) Dial(ctx context.Context, address string) (conn net.Conn, err error) {
	exit := Call(func() error {
		conn, err = n.Network.Dial(ctx, address)
		return nil
	})
	if exit != nil {
		n.exited(exit)
		return nil, exit
	}
	return conn, err
}
