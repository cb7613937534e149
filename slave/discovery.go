package slave

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/meros-project/meros/internal/host/services"
)

// DefaultDNS is the default of DiscoveryConfig.DNS.
const DefaultDNS = "0.0.0.0:5053"

// The default is a literal for go doc. This compiles only while it equals its source.
var _ = map[bool]struct{}{false: {}, DefaultDNS == services.DefaultDNS: {}}

// DiscoveryConfig makes a slave serve the names of services: it answers DNS for them, balances
// connections to them with nftables, and serves their service ports. It needs Linux, root and the
// nft program. Tasks are published whether or not their own slave serves names.
type DiscoveryConfig struct {
	// Enabled turns it on. Defaults to false.
	Enabled bool
	// Optional lets the slave run without it, with a warning, if the host cannot do it. A DNS address
	// that is in use is an error all the same. Defaults to false.
	Optional bool
	// DNS is the IPv4 address and port at which the slave answers queries. Other hosts get answers for
	// cluster names only. Defaults to DefaultDNS.
	DNS string
	// Subnet holds the virtual IPs of names: an IPv4 network of /16 to /24 that is used nowhere else.
	// Slaves may have the same. Defaults to a free /20 of 198.18.0.0/15.
	Subnet netip.Prefix
	// Resolvers answer for other names, each an IP or IP:PORT. Defaults to those in /etc/resolv.conf.
	Resolvers []string
	// LoopbackOnly serves service ports at 127.0.0.1 alone, whatever their access. Defaults to false.
	LoopbackOnly bool
	// AllAddresses serves every service port at every address of the host. Defaults to false: if the
	// slave listens on one address that is not loopback, other hosts reach a service port only there
	// and at the IP of Advertise, unless the service has offer.AccessAnyone.
	AllAddresses bool
	// Members returns the addresses of hosts outside the cluster, by lower-case name: "db" resolves as
	// db.serf.meros. It is called every 2 s, and its result must not change afterwards. Defaults to none.
	Members func() map[string][]netip.Addr
}

func (c Config) discovery() services.Config {
	d := c.Discovery
	return services.Config{Subnet: d.Subnet, DNS: d.DNS, Resolvers: d.Resolvers, LoopbackOnly: d.LoopbackOnly, Members: d.Members,
		Bridge: c.Bridge.Subnet, Logger: c.Logger}
}

// serviceAddresses returns where other hosts reach the narrow service ports, or nil for everywhere.
func (c Config) serviceAddresses(ln net.Listener) []netip.Addr {
	if ln == nil || c.Discovery.AllAddresses {
		return nil
	}
	listen, err := netip.ParseAddrPort(ln.Addr().String())
	if err != nil || listen.Addr().IsUnspecified() || listen.Addr().IsLoopback() {
		return nil
	}
	addresses := []netip.Addr{listen.Addr().Unmap()}
	if advertise, err := netip.ParseAddrPort(c.Advertise); err == nil {
		addresses = append(addresses, advertise.Addr().Unmap())
	}
	return slices.Compact(addresses)
}

func (c Config) validateDiscovery() error {
	if c.Discovery.LoopbackOnly && c.Discovery.AllAddresses {
		return errors.New("slave: config: Discovery has both LoopbackOnly and AllAddresses (allowed: one of them)")
	}
	if err := c.discovery().Validate(); err != nil {
		return fmt.Errorf("slave: config: Discovery: %w", err)
	}
	return nil
}

// DNS returns the address at which the slave answers DNS queries, or "" while it does not.
func (s *Slave) DNS() string { return s.network.DNS() }

// taskIP returns the IP at which other hosts reach the tasks' ports: the advertised one, or the one
// from which the slave reaches the master if it advertises a name.
func (s *Slave) taskIP(local net.Addr) string {
	if a, err := netip.ParseAddrPort(s.cfg.Advertise); err == nil && !a.Addr().IsUnspecified() {
		return a.Addr().Unmap().String()
	}
	if s.listener != nil {
		if tcp, ok := s.listener.Addr().(*net.TCPAddr); ok && !tcp.IP.IsUnspecified() && !tcp.IP.IsLoopback() {
			return tcp.IP.String()
		}
	}
	if tcp, ok := local.(*net.TCPAddr); ok {
		return tcp.IP.String()
	}
	return "127.0.0.1" // a connection in memory
}
