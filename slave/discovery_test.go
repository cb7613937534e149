package slave

import (
	"fmt"
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

// listenerAt has only an address.
type listenerAt struct {
	net.Listener
	address string
}

func (l listenerAt) Addr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(l.address))
}

func TestServiceAddresses(t *testing.T) {
	for _, c := range []struct {
		listen, advertise string
		all               bool
		want              string
	}{
		{listen: "192.0.2.1:5051", want: "[192.0.2.1]"},
		{listen: "192.0.2.1:5051", advertise: "192.0.2.1:5051", want: "[192.0.2.1]"},
		{listen: "192.0.2.1:5051", advertise: "slave.example:5051", want: "[192.0.2.1]"},
		{listen: "[2001:db8::1]:5051", advertise: "192.0.2.7:5051", want: "[2001:db8::1 192.0.2.7]"},
		{listen: "192.0.2.1:5051", all: true, want: "[]"},
		{listen: "0.0.0.0:5051", advertise: "192.0.2.7:5051", want: "[]"},
		{listen: "[::]:5051", want: "[]"},
		{listen: "127.0.0.1:5051", want: "[]"},
	} {
		cfg := Config{Advertise: c.advertise, Discovery: DiscoveryConfig{AllAddresses: c.all}}
		require.Equal(t, c.want, fmt.Sprint(cfg.serviceAddresses(listenerAt{address: c.listen})), "%+v", c)
	}
	require.Empty(t, Config{}.serviceAddresses(nil))
	require.ErrorContains(t, Config{Discovery: DiscoveryConfig{AllAddresses: true, LoopbackOnly: true}}.validateDiscovery(), "one of them")
}
