package transport

import (
	"io"
	"net"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestFilter_SlowCheckDelaysNobodyElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := &subListener{conns: make(chan net.Conn), closed: make(chan struct{})}
		slow, slowClient := net.Pipe()
		refused, refusedClient := net.Pipe()
		good, _ := net.Pipe()
		release := make(chan struct{})
		ln := Filter(inner, func(nc net.Conn) bool {
			if nc == slow {
				<-release
			}
			return nc != refused
		})
		for _, nc := range []net.Conn{slow, refused, good} {
			inner.conns <- nc
		}

		got, err := ln.Accept()
		require.NoError(t, err)
		require.Same(t, good, got)
		_, err = refusedClient.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)

		close(release)
		_, err = slowClient.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF, "a connection that nobody accepted is closed")
		require.NoError(t, ln.Close())
		_, err = ln.Accept()
		require.ErrorIs(t, err, net.ErrClosed)
	})
}
