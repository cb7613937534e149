// Package tasknet connects a slave's tasks to the cluster's services. It serves their names, filters
// connections to private tasks, finds who listens on the slave's ports, and repairs or reports what
// the host does to resolv.conf and the firewall.
//
// # Changes on the host
//
// With service names on, the slave copes with these events:
//
//   - nft flush ruleset: The slave checks its rules every 2 s, and restores them.
//   - The host replaces /etc/resolv.conf: Tasks without an image see the host's file until the
//     slave mounts its own again. It checks twice a second while it runs.
//   - A resolver is silent: After 2 s the next one is asked too. After the host's timeout, at least
//     5 s, it is asked last, until it answers a query in the background. One slow name does not count.
//
// With service names off, a bridge task without an image keeps seeing the host's new
// /etc/resolv.conf until it is restarted.
package tasknet

import (
	"log/slog"
	"net/netip"

	"github.com/meros-project/meros/internal/host/services"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/ports"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/duty"
)

// Env is what a Network needs from the slave.
type Env struct {
	WorkDir string
	Log     *slog.Logger
	Report  duty.Reporter
	SlaveID func() offer.SlaveID
	Ports   resource.Ranges // that the slave offers

	// Enabled and Optional are those of slave.DiscoveryConfig, and Services has its other settings.
	Enabled, Optional bool
	Services          services.Config
	BridgeName        string // "" for the default
	CustomRunner      bool   // the slave's own runner is a user's
	MayDial           bool   // its program may call task.Dial or Node.Dial
}

// A Network is the network of a slave's tasks. Its zero value serves no names. Open, WithIsolators
// and FindIsolators come first, in this order; afterwards it is safe for concurrent use.
type Network struct {
	env       Env
	discovery discovery
	bridge    ruleRestorer // nil if the slave has no bridge
	links     portMapper   // likewise
	listeners listeners
}

// DNS returns the address of the DNS server, or "" while there is none. It may be called at any time.
func (n *Network) DNS() string {
	if address := n.discovery.address.Load(); address != nil {
		return *address
	}
	return ""
}

// ServesNames reports whether tasks can reach services by name.
func (n *Network) ServesNames() bool { return n.discovery.server != nil }

// LooksUpServices reports whether the slave keeps a copy of the endpoints.
func (n *Network) LooksUpServices() bool { return n.discovery.directory != nil }

// Filters reports whether connections to private tasks are filtered.
func (n *Network) Filters() bool { return n.discovery.filter != nil }

// BridgeAddress returns a container's address on the bridge, or the zero value if it has none.
func (n *Network) BridgeAddress(container string) netip.Addr {
	if n.links == nil {
		return netip.Addr{}
	}
	address, _ := n.links.Link(container)
	return address
}

// WithIsolators returns chain with the isolators of names and of private tasks, as far as they are needed.
func (n *Network) WithIsolators(chain isolation.Chain) isolation.Chain {
	return n.withFilter(n.withResolver(chain))
}

// FindIsolators takes the bridge and the ports isolator from the slave's whole chain.
func (n *Network) FindIsolators(chain isolation.Chain) {
	for _, iso := range chain {
		if restorer, ok := iso.(ruleRestorer); ok {
			n.bridge = restorer
		}
		if mapper, ok := iso.(portMapper); ok {
			n.links = mapper
		}
		if finder, ok := iso.(*ports.Isolator); ok {
			n.listeners.ports = finder
		}
	}
}
