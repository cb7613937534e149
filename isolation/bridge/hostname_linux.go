package bridge

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// nameContainer makes a container's host name resolve to its address, as Docker does. The default
// is a name of its own, since the machine's must still lead to the ports that other tasks publish.
func nameContainer(ns *isolation.Namespaces, container string, address netip.Addr) {
	if ns.Hostname == "" {
		machine, _ := os.Hostname() // it only helps the readers of logs
		machine, _, _ = strings.Cut(machine, ".")
		sum := sha256.Sum256([]byte(container))
		ns.Hostname = strings.TrimLeft(fmt.Sprintf("%.50s-%x", machine, sum[:4]), "-")
	}

	var resolver offer.Resolver
	if ns.Resolver != nil {
		resolver = *ns.Resolver
	}
	resolver.Hosts = append(slices.Clip(resolver.Hosts), offer.HostEntry{Name: ns.Hostname, Address: address.String()})
	ns.Resolver = &resolver
}
