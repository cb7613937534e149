package slave

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/meros-project/meros/internal/base/procnet"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/host/services"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// DefaultDNS is the default of DiscoveryConfig.DNS.
const DefaultDNS = services.DefaultDNS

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
	// LoopbackOnly serves service ports at 127.0.0.1 alone. Defaults to false: at every address.
	LoopbackOnly bool
	// Members returns the addresses of hosts outside the cluster, by lower-case name: "db" resolves as
	// db.serf.meros. It is called every 2 s, and its result must not change afterwards. Defaults to none.
	Members func() map[string][]netip.Addr
}

func (c Config) discovery() services.Config {
	d := c.Discovery
	return services.Config{Subnet: d.Subnet, DNS: d.DNS, Resolvers: d.Resolvers, LoopbackOnly: d.LoopbackOnly, Members: d.Members,
		Bridge: c.Bridge.Subnet, Logger: c.Logger}
}

func (c Config) validateDiscovery() error {
	if err := c.discovery().Validate(); err != nil {
		return fmt.Errorf("slave: config: Discovery: %w", err)
	}
	return nil
}

// DNS returns the address at which the slave answers DNS queries, or "" while it does not.
func (s *Slave) DNS() string {
	if address := s.discovery.address.Load(); address != nil {
		return *address
	}
	return ""
}

// discovery is the slave's link to its services.Server.
type discovery struct {
	server   *services.Server // nil if the slave serves no names
	filter   *services.Filter // nil if it does not filter connections to private tasks
	bridge   portMapper       // nil if it has no bridge
	resolver *resolver        // nil without server
	address  atomic.Pointer[string]
}

// A portMapper is the bridge isolator.
type portMapper interface {
	Mapped(hostPort uint16, udp bool) (netip.AddrPort, bool)
	Link(container string) (ip netip.Addr, veth string)
}

func (s *Slave) discoveryDir() string { return filepath.Join(s.workDir.Path, "discovery") }

// openDiscovery starts listening, or removes what an earlier run has left if discovery is off.
func (s *Slave) openDiscovery(ctx context.Context) error {
	if !s.cfg.Discovery.Enabled {
		if _, err := os.Stat(s.discoveryDir()); err != nil {
			return nil
		}
		return s.removeDiscovery()
	}
	cfg := s.cfg.discovery()
	cfg.Name, cfg.Dir = workdir.PathName(s.workDir.Path), s.discoveryDir()
	cfg.Standby = supervising.Load()
	cfg.Follow = func(m message.FollowServices) { s.loop.Complete(slavecore.Follow{Names: m}) }
	cfg.Offered = func(port uint16) bool {
		return slices.ContainsFunc(s.cfg.Resources, func(r resource.Resource) bool { return r.Name == resource.Ports && r.Ranges.Has(uint64(port)) })
	}
	cfg.Listeners = hostListeners
	cfg.Container = func(slave offer.SlaveID, p offer.EndpointPort) (netip.AddrPort, bool) {
		if s.discovery.bridge == nil || slave != s.ID() {
			return netip.AddrPort{}, false
		}
		return s.discovery.bridge.Mapped(p.Number, p.UDP)
	}
	cfg.Private = func(a netip.AddrPort) bool { return s.discovery.filter != nil && s.discovery.filter.Guards(a) }
	server, err := services.Open(ctx, cfg)
	if err == nil {
		s.discovery.server = server
		s.discovery.address.Store(new(server.DNS()))
		s.cfg.Logger.Info("serving the names of services", "dns", server.DNS())
		s.openFilter(ctx)
		return nil
	}
	if _, stored := os.Stat(filepath.Join(cfg.Dir, "resolv.conf")); stored != nil { // else tasks may use the last run's rules
		_ = s.removeDiscovery() // err is the more useful error
	}
	if s.cfg.Discovery.Optional && !errors.Is(err, syscall.EADDRINUSE) {
		s.cfg.Logger.Warn("tasks on this slave cannot reach services by name", "err", err)
		return nil
	}
	return fmt.Errorf("slave: %w", err)
}

func hostListeners(yield func(port uint16, udp bool) bool) {
	for _, l := range procnet.Listeners() {
		if !yield(l.Address.Port(), l.UDP) {
			return
		}
	}
}

func (s *Slave) removeDiscovery() error {
	if err := services.Remove(context.Background(), workdir.PathName(s.workDir.Path)); err != nil {
		return fmt.Errorf("slave: %w", err)
	}
	return os.RemoveAll(s.discoveryDir())
}

// closeDiscovery leaves the rules and the DNS standby in place for the tasks, unless those have
// left with the slave.
func (s *Slave) closeDiscovery() {
	if s.discovery.server == nil {
		return
	}
	s.discovery.address.Store(nil)
	leaving := s.cfg.Leave || s.leaving.Load()
	if !leaving && len(s.live.all("")) > 0 {
		s.discovery.server.KeepAnswering()
	}
	s.discovery.server.Close()
	if leaving {
		err := s.removeDiscovery()
		if s.discovery.filter != nil && len(s.live.all("")) == 0 {
			err = errors.Join(err, services.RemoveFilter(context.Background(), s.filterConfig()))
		}
		if err != nil {
			s.cfg.Logger.Warn("failed to remove the rules of service discovery", "err", err)
		}
	}
}

func (s *Slave) serveNames(ctx context.Context) error {
	if f := s.discovery.filter; f != nil {
		s.wg.Go(func() { f.Run(ctx) })
	}
	if s.discovery.server != nil {
		s.discovery.server.Run(ctx)
	}
	return nil
}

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

// withResolver appends the isolator that makes tasks use the slave's DNS server.
func (s *Slave) withResolver(chain isolation.Chain) isolation.Chain {
	if s.discovery.server == nil {
		return chain
	}
	for _, iso := range chain {
		if bridge, ok := iso.(portMapper); ok {
			s.discovery.bridge = bridge
		}
	}
	s.discovery.resolver = &resolver{file: s.discovery.server.ResolvConf(), mounts: slices.Contains(chain.Enforces(), isolation.FeatureVolumes)}
	return append(slices.Clip(chain), s.discovery.resolver)
}
