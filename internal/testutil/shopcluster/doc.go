// Package shopcluster runs examples/shop on real processes in network namespaces: masters,
// slaves that serve names, and Marathon. The machine's own network is not touched. It needs
// Linux, root, Go, iproute2, nftables and unshare, and must be called inside the module.
package shopcluster
