package task

import (
	"context"
	"errors"
	"net"
	"os"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/proto/servicedial"
)

// Dial connects a function to a service. It needs neither root nor service discovery, and fits
// http.Transport.DialContext.
//
// An address NAME.meros:PORT leads to a random available instance of the service, at its virtual
// port. Dial tries the others if that one fails, and waits for one that accepts for up to 30 s, or
// until ctx ends. The network is "tcp" or "udp". Any other address is dialled as by net.Dialer.
//
// The function's own process connects, so it reaches a private service only if that admits it. Outside a
// function's process, as in main or RunInline, use meros.Node.Dial for services.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return serviceDialer.Dial(ctx, lookUpAtSlave, network, address)
}

var serviceDialer servicedial.Dialer

func lookUpAtSlave(ctx context.Context, t servicedial.Target) (servicedial.Answer, error) {
	socket := os.Getenv(files.SocketVariable)
	if socket == "" {
		err := errors.New("task.Dial works only in a function that a slave runs; use meros.Node.Dial elsewhere")
		return servicedial.Answer{}, &servicedial.FinalError{Err: err}
	}
	return servicedial.Remote(func(ctx context.Context) (net.Conn, error) { return dialSlave(ctx, socket) })(ctx, t)
}
