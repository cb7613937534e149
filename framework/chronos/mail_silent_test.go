package chronos

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// The server accepts the connection and never greets, and Chronos stops meanwhile.
func TestMail_SilentServer(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	failure := make(chan error, 1)
	go func() {
		failure <- Mail{Server: listener.Addr().String(), From: "cron@example.org"}.Notify(ctx, Notice{To: []string{"owner@example.org"}})
	}()

	conn, err := listener.Accept()
	require.NoError(t, err)
	defer conn.Close()
	cancel()
	require.ErrorIs(t, <-failure, context.Canceled)
}
