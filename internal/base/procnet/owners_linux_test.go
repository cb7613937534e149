package procnet

import (
	"net"
	"net/netip"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhoHasOpenedAConnectionIsToldUntilItIsClosed(t *testing.T) {
	for network, address := range map[string]string{"tcp4": "127.0.0.1:0", "tcp6": "[::1]:0", "tcp": "127.0.0.1:0"} {
		ln, err := net.Listen(network, address)
		if network == "tcp6" && err != nil {
			t.Log("this machine has no IPv6: ", err)
			continue
		}
		require.NoError(t, err)
		client, err := net.Dial(network, ln.Addr().String())
		require.NoError(t, err)
		server, err := ln.Accept()
		require.NoError(t, err)
		var owners Owners
		from, to := client.LocalAddr().(*net.TCPAddr).AddrPort(), client.RemoteAddr().(*net.TCPAddr).AddrPort()
		owner, ok := owners.Of(from, to)
		require.True(t, ok, network)
		require.Equal(t, os.Getuid(), owner.UID)
		_, ok = owners.Of(netip.AddrPortFrom(from.Addr(), from.Port()^1), to)
		require.False(t, ok, "nobody's")
		require.NoError(t, client.Close()) // the other end is open, so that the kernel remembers the connection, as one of user 0
		_, ok = owners.Of(from, to)
		require.False(t, ok, "%s: closed", network)
		require.NoError(t, server.Close())
		require.NoError(t, ln.Close())
	}
}
