// Package netns gives processes of a test hosts of their own: network namespaces, each with one address, on a bridge that loses what it is told
// to. Nothing of it touches the machine's own network, since the bridge has a namespace too. It needs Linux, root, iproute2 and nftables.
// [Network.Shape] makes a node's link slow.
// A harness.Cluster removes the namespaces that have its prefix.
package netns
