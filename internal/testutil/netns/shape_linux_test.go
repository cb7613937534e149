//go:build integration

package netns

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/delayline"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Only lower bounds are asserted, which hold on a busy machine too.
func TestNetwork_Shape(t *testing.T) {
	testenv.Integration(t)
	require.Empty(t, Missing(), "missing prerequisite")
	claim := harness.New(t)
	n, err := New(claim.Prefix(), "10.79.0.254", map[string]string{"a": "10.79.0.1"})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Unplug()) }()
	require.NoError(t, n.Add("b", "10.79.0.2"))

	var ln net.Listener
	require.NoError(t, n.Node("b").Do(func() (err error) {
		ln, err = net.Listen("tcp", "10.79.0.2:80")
		return err
	}))
	defer ln.Close()
	client, err := n.Node("a").DialContext(t.Context(), "tcp", "10.79.0.2:80")
	require.NoError(t, err)
	defer client.Close()
	server, err := ln.Accept()
	require.NoError(t, err)
	defer server.Close()
	go io.Copy(server, server)
	echo := func(size int) time.Duration {
		began := time.Now()
		require.NoError(t, client.SetDeadline(began.Add(time.Minute)))
		go client.Write(make([]byte, size))
		_, err := io.ReadFull(client, make([]byte, size))
		require.NoError(t, err)
		return time.Since(began)
	}

	require.NoError(t, n.Shape("b", delayline.Link{Delay: 50 * time.Millisecond}))
	for range 3 {
		require.GreaterOrEqual(t, echo(1), 100*time.Millisecond)
	}
	require.NoError(t, n.Shape("b", delayline.Link{Rate: 8e6}))
	require.GreaterOrEqual(t, echo(300_000), 300*time.Millisecond)
	require.NoError(t, n.Shape("b", delayline.Link{}))
	echo(300_000)

	require.NoError(t, n.Cut([]string{"a"}, []string{"b"}))
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err = n.Node("a").DialContext(ctx, "tcp", "10.79.0.2:80")
	require.Error(t, err)
	require.ErrorContains(t, n.Shape("c", delayline.Link{}), "allowed: a, b")
}
