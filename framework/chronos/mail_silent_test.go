package chronos

import (
	"context"
	"net"
	"net/textproto"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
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

// The server scans a message before it confirms it. A retry would deliver the message again.
func TestMail_SlowServer(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	result := make(chan error, 1)
	go func() {
		result <- Mail{Server: listener.Addr().String(), From: "cron@example.org"}.Notify(t.Context(), Notice{To: []string{"owner@example.org"}})
	}()

	conn, err := listener.Accept()
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(mailTimeout+10*time.Second))) // a client that gives up leaves it open
	client := textproto.NewConn(conn)
	_ = client.PrintfLine("220 here")
	for line, err := client.ReadLine(); err == nil && line != "QUIT"; line, err = client.ReadLine() {
		if line == "DATA" {
			_ = client.PrintfLine("354 go on")
			_, _ = client.ReadDotBytes()
			time.Sleep(17 * time.Second)
		}
		_ = client.PrintfLine("250 ok")
	}
	_ = client.PrintfLine("221 bye")
	require.NoError(t, <-result)
}
