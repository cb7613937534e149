// Package bridge is the isolator for offer.NetworkBridge: each container gets its own network with a
// private IPv4 address. Its outgoing connections are masqueraded, and mapped ports of the host lead
// to it. Containers reach each other and the host's addresses, but not the host's loopback. The
// isolator needs Linux, root and the nft program.
//
// All state is in the kernel, so networks outlive the slave as containers do: a bridge, a veth pair
// for each container, whose alias records the container's address, and one nftables table that is
// replaced atomically on every change. The bridge stays until the next boot or [Remove].
//
// The isolator turns on net.ipv4.ip_forward. It does not change the host's own firewall. If that
// drops forwarded packets when the slave starts, the slave logs the commands that allow the bridge.
package bridge
