//go:build linux

package multihost

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/meros-project/meros/internal/testutil/netns"
)

// processesIn are those that are in the namespace.
func processesIn(s netns.Space) []int {
	st, err := os.Stat(s.Path())
	if err != nil {
		return nil
	}
	own := st.Sys().(*syscall.Stat_t).Ino
	return processesWhere(func(dir string) bool {
		st, err := os.Stat(filepath.Join(dir, "ns/net"))
		return err == nil && st.Sys().(*syscall.Stat_t).Ino == own
	})
}

// processesWhere lists the processes, but for this one, of whose folder in /proc something is true.
func processesWhere(is func(dir string) bool) []int {
	var found []int
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && pid != os.Getpid() && is(filepath.Join("/proc", e.Name())) {
			found = append(found, pid)
		}
	}
	return found
}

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
