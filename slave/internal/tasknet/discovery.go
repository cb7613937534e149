package tasknet

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/meros-project/meros/internal/proto/servicedial"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// discovery is the slave's link to its services.Server.
type discovery struct {
	// directory is that of server, if there is one. It is nil if the slave follows no services.
	directory *services.Directory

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

func (n *Network) discoveryDir() string { return filepath.Join(n.env.WorkDir, "discovery") }

// Open starts serving names, or else prepares the lookups of those who dial.
func (n *Network) Open(ctx context.Context, env Env) error {
	n.env = env
	if err := n.openServer(ctx); err != nil {
		return err
	}

	switch {
	case n.discovery.server != nil:
		n.discovery.directory = n.discovery.server.Directory
		n.removeDirectory()
	case env.MayDial:
		n.discovery.directory = services.NewDirectory(env.WorkDir, n.follow, env.Log)
	}
	return nil
}

func (n *Network) follow(m message.FollowServices) { n.env.Report(slavecore.Follow{Names: m}) }

func (n *Network) removeDirectory() {
	if err := services.RemoveDirectory(n.env.WorkDir); err != nil {
		n.env.Log.Warn("failed to remove the stored endpoints", "err", err)
	}
}

// openServer starts listening, or removes what an earlier run has left if discovery is off.
func (n *Network) openServer(ctx context.Context) error {
	env := n.env
	if !env.Enabled {
		if _, err := os.Stat(n.discoveryDir()); err != nil {
			return nil
		}
		return n.removeDiscovery()
	}
	cfg := env.Services
	cfg.Name, cfg.Dir = workdir.PathName(n.env.WorkDir), n.discoveryDir()
	cfg.Follow = n.follow
	cfg.Offered = func(port uint16) bool { return env.Ports.Has(uint64(port)) }
	cfg.Listeners = hostListeners
	cfg.Container = func(slave offer.SlaveID, p offer.EndpointPort) (netip.AddrPort, bool) {
		if n.discovery.bridge == nil || slave != n.env.SlaveID() {
			return netip.AddrPort{}, false
		}
		return n.discovery.bridge.Mapped(p.Number, p.UDP)
	}
	cfg.Private = func(a netip.AddrPort) bool { return n.discovery.filter != nil && n.discovery.filter.Guards(a) }
	server, err := services.Open(ctx, cfg)
	if err == nil {
		n.discovery.server = server
		n.discovery.address.Store(new(server.DNS()))
		n.env.Log.Info("serving the names of services", "dns", server.DNS())
		if len(cfg.Addresses) > 0 {
			n.env.Log.Info("other hosts reach service ports only at these addresses, unless the service's access is anyone", "addresses", cfg.Addresses)
		}
		n.openFilter(ctx)
		return nil
	}
	if _, stored := os.Stat(filepath.Join(cfg.Dir, "resolv.conf")); stored != nil { // else tasks may use the last run's rules
		_ = n.removeDiscovery() // err is the more useful error
	}
	if env.Optional && !errors.Is(err, syscall.EADDRINUSE) {
		n.env.Log.Warn("tasks on this slave cannot reach services by name", "err", err)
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

func (n *Network) removeDiscovery() error {
	if err := services.Remove(context.Background(), workdir.PathName(n.env.WorkDir)); err != nil {
		return fmt.Errorf("slave: %w", err)
	}
	return os.RemoveAll(n.discoveryDir())
}

// Close leaves the rules and the DNS standby in place for the tasks, unless those have
// left with the slave.
func (n *Network) Close(leaving, hasContainers bool) {
	if n.discovery.server == nil {
		if leaving {
			n.removeDirectory()
		}
		return
	}
	n.discovery.address.Store(nil)
	if !leaving && hasContainers {
		n.discovery.server.KeepAnswering()
	}
	n.discovery.server.Close()
	if leaving {
		err := n.removeDiscovery()
		if n.discovery.filter != nil && !hasContainers {
			err = errors.Join(err, services.RemoveFilter(context.Background(), n.filterConfig()))
		}
		if err != nil {
			n.env.Log.Warn("failed to remove the rules of service discovery", "err", err)
		}
	}
}

// ServeNames answers queries, and keeps the endpoints and their rules up to date, until ctx ends.
func (n *Network) ServeNames(ctx context.Context) {
	switch {
	case n.discovery.server != nil:
		n.discovery.server.Run(ctx)
	case n.discovery.directory != nil:
		n.discovery.directory.Run(ctx)
	}
}

// Lookup is a servicedial.Lookup.
func (n *Network) Lookup(ctx context.Context, t servicedial.Target) (servicedial.Answer, error) {
	if n.discovery.directory == nil {
		return servicedial.Answer{}, errors.New("the slave follows no services")
	}
	return n.discovery.directory.Addresses(ctx, t)
}

// Withdraw takes a task of this slave out of a name's endpoints.
func (n *Network) Withdraw(slave offer.SlaveID, e slavecore.WithdrawEndpoint) {
	n.discovery.directory.Withdraw(e.Name, slave, e.Framework, e.Task)
}

// withResolver appends the isolator that makes tasks use the slave's DNS server.
func (n *Network) withResolver(chain isolation.Chain) isolation.Chain {
	if n.discovery.server == nil {
		return chain
	}
	for _, iso := range chain {
		if bridge, ok := iso.(portMapper); ok {
			n.discovery.bridge = bridge
		}
	}
	n.discovery.resolver = &resolver{file: n.discovery.server.ResolvConf(), mounts: slices.Contains(chain.Enforces(), isolation.FeatureVolumes)}
	return append(slices.Clip(chain), n.discovery.resolver)
}
