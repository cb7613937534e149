package services

import (
	"cmp"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"net/netip"
	"strconv"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// DefaultDNS is the default of Config.DNS.
const DefaultDNS = "0.0.0.0:5053"

// Config configures a Server.
type Config struct {
	Name string // distinguishes this slave's device and table on the host: up to 12 letters and digits
	Dir  string // for the copy of the endpoints and the tasks' resolv.conf

	Subnet       netip.Prefix // of virtual IPs; zero means a free /20 of 198.18.0.0/15
	DNS          string       // IP:PORT to listen on, with UDP and TCP
	Resolvers    []string     // IP or IP:PORT, for other names; empty means those in /etc/resolv.conf
	LoopbackOnly bool         // serve service ports at 127.0.0.1 only
	Bridge       netip.Prefix // its containers may resolve other names too

	// Addresses are the only ones at which other hosts reach a narrow service port. Empty means all.
	Addresses []netip.Addr

	// Standby keeps a process that answers DNS while the slave is down. The program must call
	// RunStandby if IsStandby.
	Standby bool

	// Offered reports whether the slave offers a port to tasks. It cannot be a service port then.
	Offered func(port uint16) bool
	// Listeners ranges over the ports at which the host listens, with true for UDP. Without it, each
	// check binds every service port.
	Listeners iter.Seq2[uint16, bool]
	// Container returns the address of an endpoint's container if that is on this slave's bridge.
	// The kernel translates a connection once, so the bridge's own port mapping would not apply.
	Container func(slave offer.SlaveID, port offer.EndpointPort) (netip.AddrPort, bool)
	// Private reports whether a backend is a private task, to which the relay must not connect.
	Private func(netip.AddrPort) bool
	// Members returns the addresses of the gossip's members, by their names below serf.meros.
	Members func() map[string][]netip.Addr
	// Follow sends a message to the master, if there is one. It must not block.
	Follow func(message.FollowServices)
	Logger *slog.Logger
}

// Validate checks Subnet, DNS and Resolvers.
func (c Config) Validate() error {
	if s := c.Subnet; s != (netip.Prefix{}) && (!s.IsValid() || !s.Addr().Is4() || s.Bits() < 16 || s.Bits() > 24 || s != s.Masked()) {
		return fmt.Errorf("the subnet is %v (allowed: an IPv4 network of /16 to /24, such as 198.18.0.0/20)", s)
	}
	if c.Subnet.IsValid() && c.Subnet.Overlaps(c.Bridge) {
		return fmt.Errorf("the subnet %v overlaps the bridge's, %v (allowed: a network that is used nowhere else)", c.Subnet, c.Bridge)
	}
	if _, err := c.listenAddress(); err != nil {
		return err
	}
	for _, r := range c.Resolvers {
		if _, ok := resolverAddress(r); !ok {
			return fmt.Errorf("resolver %.80q is not an address (allowed: IP or IP:PORT)", r)
		}
	}
	return nil
}

func (c Config) listenAddress() (netip.AddrPort, error) {
	text := cmp.Or(c.DNS, DefaultDNS)
	host, port, err := net.SplitHostPort(text)
	host = cmp.Or(host, "0.0.0.0")
	ip, badIP := netip.ParseAddr(host)
	n, badPort := strconv.ParseUint(port, 10, 16)
	if err != nil || badIP != nil || badPort != nil || !ip.Is4() {
		return netip.AddrPort{}, fmt.Errorf("the DNS address is %.80q (allowed: an IPv4 address and a port, such as %s)", text, DefaultDNS)
	}
	return netip.AddrPortFrom(ip, uint16(n)), nil
}

func resolverAddress(text string) (netip.AddrPort, bool) {
	if ip, err := netip.ParseAddr(text); err == nil {
		return netip.AddrPortFrom(ip, 53), true
	}
	a, err := netip.ParseAddrPort(text)
	return a, err == nil && a.Port() != 0
}
