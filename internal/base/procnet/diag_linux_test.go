package procnet

import (
	"net"
	"net/netip"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAskKernelFindsOnlyOpenClients(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	client, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	from, to := Plain(client.LocalAddr().(*net.TCPAddr).AddrPort()), Plain(client.RemoteAddr().(*net.TCPAddr).AddrPort())
	owner, ok := askKernel(from, to)
	if !ok {
		t.Skip("this kernel has no inet_diag")
	}
	require.Equal(t, os.Geteuid(), owner.UID)
	_, ok = askKernel(to, netip.AddrPortFrom(from.Addr(), 1))
	require.False(t, ok, "a listener is not a client")
	require.NoError(t, client.Close())
	_, ok = askKernel(from, to)
	require.False(t, ok, "closed")
}
