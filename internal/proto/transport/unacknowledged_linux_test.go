package transport

import (
	"crypto/tls"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/auth/ca"
)

func TestBoundUnacknowledged_ReachesTheSocket(t *testing.T) {
	ln, err := TCP().Listen(t.Context(), "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	socket, err := net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	require.NoError(t, err)
	defer socket.Close()
	var srv http.Server
	trackConns(&srv)
	BoundUnacknowledgedHTTP(srv.ConnContext(t.Context(), tls.Server(&ca.Conn{Conn: &prefixConn{Conn: socket}}, nil)))

	raw, err := socket.SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) {
		milliseconds, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
		require.NoError(t, err)
		require.Equal(t, 75_000, milliseconds)
	}))
}
