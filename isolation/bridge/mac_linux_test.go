package bridge

import (
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
)

// The bridge keeps its MAC address while ports come and go, also if an earlier release made it.
func TestRaise_PinsMAC(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	macOf := func(name string) string {
		link, err := netlink.LinkByName(name)
		require.NoError(t, err)
		return link.Attrs().HardwareAddr.String()
	}
	addPort := func(bridge, name string, mac net.HardwareAddr) netlink.Link {
		master, err := netlink.LinkByName(bridge)
		require.NoError(t, err)
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.MasterIndex, attrs.HardwareAddr = name, master.Attrs().Index, mac
		port := &netlink.Veth{LinkAttrs: attrs, PeerName: name + "-peer"}
		require.NoError(t, netlink.LinkAdd(port))
		return port
	}
	raise := func(name, subnet string) {
		cfg := Config{Subnet: netip.MustParsePrefix(subnet)}
		require.NoError(t, (&isolator{cfg: cfg, link: name, gateway: cfg.Subnet.Addr().Next()}).raise())
	}
	lowest := net.HardwareAddr{2, 0, 0, 0, 0, 1}

	raise("new", "10.99.0.0/24")
	pinned := macOf("new")
	port := addPort("new", "a", lowest)
	require.Equal(t, pinned, macOf("new"))
	require.NoError(t, netlink.LinkDel(port))

	attrs := netlink.NewLinkAttrs()
	attrs.Name = "old"
	require.NoError(t, netlink.LinkAdd(&netlink.Bridge{LinkAttrs: attrs}))
	port = addPort("old", "b", lowest)
	addPort("old", "c", net.HardwareAddr{2, 0, 0, 0, 0, 2})
	require.Equal(t, lowest.String(), macOf("old"), "it borrows the address")
	raise("old", "10.99.1.0/24")
	require.NoError(t, netlink.LinkDel(port))
	require.Equal(t, lowest.String(), macOf("old"), "the other container's ARP entry stays valid")
}
