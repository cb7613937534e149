//go:build linux

package multihost

import (
	"fmt"
	"strconv"

	"github.com/meros-project/meros/internal/testutil/netns"
)

// Addresses: a node has its first one, or after a move its second one; the lab itself looks on from the bridge.
const bridgeAddress = "10.77.0.1"

func address(name string, moved bool) string {
	number, _ := strconv.Atoi(name[1:])
	number += map[byte]int{'m': 10, 's': 30, 'f': 50}[name[0]]
	if moved {
		number += 100
	}
	return fmt.Sprintf("10.77.0.%d", number)
}

// allAddresses are what a node may ever have.
func allAddresses() map[string][]string {
	all := map[string][]string{}
	for _, n := range nodeNames() {
		all[n] = []string{address(n, false), address(n, true)}
	}
	return all
}

// newNetwork makes the namespaces. After an error a part of them is there.
func newNetwork(prefix string) (*netns.Network, error) {
	first := map[string]string{}
	for _, n := range nodeNames() {
		first[n] = address(n, false)
	}
	return netns.New(prefix, bridgeAddress, first)
}
