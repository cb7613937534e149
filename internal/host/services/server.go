package services

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	// checkEvery is how often service ports are checked against the host's listeners, and failed
	// updates of the rules are retried.
	checkEvery = 2 * time.Second
	// bindEvery is how often that check finds the sockets that the kernel does not list.
	bindEvery = time.Minute
)

func tableOf(name string) string { return "meros_services_" + name }

// A Server serves names on one slave. Its methods are safe for concurrent use.
type Server struct {
	*Directory // its served catalog is what the kernel's rules follow

	layout   layout
	dns      []dnsSocket
	relay    *net.TCPListener
	upstream upstream
	apply    func(ctx context.Context, script string) error

	unanswered func(table string) ([]netip.AddrPort, error)
	connect    func(context.Context, netip.AddrPort) error
	suspects   chan netip.AddrPort

	// Directory.mu guards these.
	backends map[netip.AddrPort]bool // all with TCP, ejected or not
	probed   map[netip.AddrPort]bool // the backends being probed; true for the ejected ones

	// The rest belongs to Run.
	rules       *ruleset // in the kernel; nil if unknown
	refreshed   time.Time
	ejected     map[netip.AddrPort]bool // as of the last sync
	taken       map[port]string         // why each service port is left to the host; empty if it is not
	bound       time.Time               // when every service port was last tried
	mapped      []netip.AddrPort        // the containers on the bridge that rules has as backends
	standby     *standby                // nil if there is none
	predecessor *net.UnixConn           // to the last run's standby, until it is dismissed
	failure     string                  // the last error that was logged
}

// Open prepares the host and listens. It leaves the rules of an earlier run in place until Run.
func Open(ctx context.Context, cfg Config) (_ *Server, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(cfg.Dir, 0o755); err != nil {
		return nil, err
	}
	subnet, err := prepareHost(&cfg)
	if err != nil {
		return nil, err
	}
	s := newServer(cfg, subnet)
	defer func() {
		if err != nil {
			s.Close()
		}
	}()
	if err := s.listenDNS(ctx, s.resolver()); err != nil {
		return nil, err
	}
	if s.relay, err = net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(netip.AddrPortFrom(s.resolver(), 0))); err != nil {
		return nil, err
	}
	s.layout.relay = s.relay.Addr().(*net.TCPAddr).AddrPort().Port()
	// A scratch table shows now whether this kernel and this nft can do what the real one needs.
	trial := s.layout
	trial.table += "_trial"
	backends := []netip.AddrPort{netip.AddrPortFrom(s.resolver(), 1), netip.AddrPortFrom(s.resolver(), 2)}
	rules := ruleset{backends: map[frontend][]netip.AddrPort{{port: port{number: 1}}: backends}}
	if err := nft(ctx, trial.base(&cfg)+trial.script(rules, ruleset{})+trial.removal()); err != nil {
		return nil, err
	}
	// In place: running tasks have this file mounted.
	if err := os.WriteFile(s.ResolvConf(), s.upstream.resolvConfFor(s.resolver()), 0o644); err != nil {
		return nil, err
	}
	return s, os.Chmod(s.ResolvConf(), 0o644) // whatever the umask
}

func newServer(cfg Config, subnet netip.Prefix) *Server {
	s := &Server{Directory: newDirectory(cfg, subnet), layout: layout{table: tableOf(cfg.Name), subnet: subnet}, apply: nft,
		unanswered: unanswered, connect: connect, suspects: make(chan netip.AddrPort, 16), probed: map[netip.AddrPort]bool{}}
	s.upstream.init(cfg.Resolvers, s.resolver())
	s.upstream.listens, _ = cfg.listenAddress() // Validate has checked it
	return s
}

func (s *Server) resolver() netip.Addr { return s.layout.subnet.Addr().Next() }

// ResolvConf returns the path of the file that tasks get as /etc/resolv.conf.
func (s *Server) ResolvConf() string { return filepath.Join(s.cfg.Dir, resolvFile) }

// DNS returns the address at which the server answers queries.
func (s *Server) DNS() string { return s.dns[0].udp.LocalAddr().String() }

// ForwardsPorts reports whether there are service ports that other hosts may connect to.
func (s *Server) ForwardsPorts() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.cfg.LoopbackOnly && len(s.served.Ports) > 0
}

// Publisher returns the slave that has an available instance at an address, or "".
func (s *Server) Publisher(a netip.AddrPort) offer.SlaveID {
	s.mu.Lock()
	served := s.served
	s.mu.Unlock()
	ip := a.Addr().String()
	for _, found := range served.Services {
		for _, e := range found.Endpoints {
			if e.IP == ip && slices.ContainsFunc(e.Ports, func(p offer.EndpointPort) bool { return p.Number == a.Port() }) {
				return e.Slave
			}
		}
	}
	return ""
}

// KeepAnswering leaves DNS to the standby until the next Server runs. Call it between Run and Close.
func (s *Server) KeepAnswering() {
	if s.standby != nil {
		s.standby.activate()
		s.standby = nil
	}
}

// dismissPredecessor ends the last run's standby.
func (s *Server) dismissPredecessor() {
	if s.predecessor != nil {
		_, _ = s.predecessor.Write([]byte{0})
		_ = s.predecessor.Close()
		s.predecessor = nil
	}
}

// ensureStandby starts a standby unless one is alive.
func (s *Server) ensureStandby() {
	if !s.cfg.Standby || s.standby != nil && s.standby.alive() {
		return
	}
	if s.standby != nil {
		s.standby.stop()
	}
	var err error
	if s.standby, err = s.startStandby(); err != nil {
		s.cfg.Standby = false
		s.cfg.Logger.Warn("failed to start the DNS standby; tasks will resolve no names while this slave restarts", "err", err)
	}
}

// Close closes the sockets and ends the standby. The rules stay; see Remove.
func (s *Server) Close() {
	s.closeDNS()
	if s.standby != nil {
		s.standby.stop()
		s.standby = nil
	}
	if s.predecessor != nil {
		_ = s.predecessor.Close()
	}
	if s.relay != nil {
		_ = s.relay.Close()
	}
}

// Run serves until ctx ends. The rules stay in the kernel when it returns.
func (s *Server) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer s.storeInBackground()()
	s.sync(ctx, true)
	s.ensureStandby() // first, because serveDNS closes the sockets as soon as ctx ends
	s.serveDNS(ctx, &wg)
	s.dismissPredecessor()
	if s.relay != nil {
		wg.Go(func() { s.serveRelay(ctx, &wg) })
	}
	wg.Go(func() { s.watchBackends(ctx, &wg) })
	check := time.NewTicker(checkEvery)
	defer check.Stop()
	for {
		select {
		case <-s.wake:
			s.sync(ctx, false)
		case <-check.C:
			s.sync(ctx, true)
			s.ensureStandby()
		case <-ctx.Done():
			return
		}
	}
}

// sync brings the kernel, the answers and the disk up to date, in this order, so that no address
// is given out before it works.
func (s *Server) sync(ctx context.Context, periodic bool) {
	if periodic {
		s.updateMembers()
	}
	cat, dirty := s.nextCatalog()

	if periodic && s.rules != nil {
		if _, err := s.unanswered(s.layout.table); errors.Is(err, os.ErrNotExist) {
			s.cfg.Logger.Warn("restoring the nftables rules of service discovery, which another program has removed")
			s.rules = nil
		}
	}
	portsChanged := s.checkPorts(cat, periodic, dirty)
	mapped := s.cfg.mappedBackends(cat)
	sameInputs := !dirty && !portsChanged && slices.Equal(mapped, s.mapped)
	if periodic && sameInputs && s.refresh(ctx) {
		return
	}
	s.mapped = mapped
	rules := s.cfg.rulesFor(cat, s.taken)
	ejected := s.ejectOutliers(rules)
	err := s.program(ctx, rules)
	if len(ejected) > 0 && !maps.Equal(ejected, s.ejected) {
		err = errors.Join(err, forgetAttempts(ejected))
	}
	s.ejected = ejected
	if dirty {
		s.publish(cat)
		err = errors.Join(err, s.store(cat))
		for name, found := range cat.Services {
			if found.Exists && !found.IP.IsValid() {
				err = errors.Join(err, fmt.Errorf("subnet %s has no free address for %s (allowed: a larger subnet)", s.layout.subnet, name))
				break
			}
		}
	}
	if err != nil && ctx.Err() == nil && err.Error() != s.failure {
		s.failure = err.Error()
		s.cfg.Logger.Error("failed to update service discovery", "err", err)
	}
}

// refresh keeps the relayed ports from timing out. It reports whether the kernel's rules are in order.
func (s *Server) refresh(ctx context.Context) bool {
	if s.rules != nil && len(s.rules.relayed) > 0 && time.Since(s.refreshed) >= refreshEvery {
		s.refreshed = time.Now()
		if s.apply(ctx, s.layout.relayScript(s.rules.relayed)) != nil {
			s.rules = nil
		}
	}
	return s.rules != nil
}

// program changes the kernel's rules. If a change fails, as after somebody flushed the ruleset, it
// replaces the whole table.
func (s *Server) program(ctx context.Context, next ruleset) error {
	var old ruleset
	if s.rules != nil {
		old = *s.rules
	}
	changed := next.changed(old)
	script := s.layout.script(next, old)
	if s.rules != nil && script != "" && s.apply(ctx, script) != nil {
		s.rules = nil
	}
	if s.rules == nil {
		if err := s.apply(ctx, s.layout.base(&s.cfg)+s.layout.script(next, ruleset{})); err != nil {
			return err
		}
		s.refreshed = time.Now()
	}
	s.rules = &next
	s.refresh(ctx)
	return forgetFlows(changed)
}

// checkPorts finds the service ports that belong to the host, and reports whether they have changed.
// With again it also looks at those that it knows. To bind them all is costly, so that is mostly left
// to the ports that are taken or have a listener.
func (s *Server) checkPorts(cat *catalog, again, newCatalog bool) (changed bool) {
	if !again && !newCatalog {
		return false
	}
	all := again && (s.cfg.Listeners == nil || time.Since(s.bound) >= bindEvery)
	if all {
		s.bound = time.Now()
	}
	listening := map[port]bool{}
	if again && !all && len(cat.Ports) > 0 {
		for number, udp := range s.cfg.Listeners {
			listening[port{number, udp}] = true
		}
	}
	taken := make(map[port]string, len(cat.Ports))
	for _, p := range cat.Ports {
		at := port{p.Port, p.UDP}
		before, known := s.taken[at]
		inDoubt := all || listening[at] || before != ""
		switch {
		case known && (!again || !inDoubt):
			taken[at] = before
		case s.cfg.Offered != nil && s.cfg.Offered(p.Port):
			taken[at] = "the slave offers it to tasks"
		case portInUse(at):
			taken[at] = "another program on this host listens on it"
		default:
			taken[at] = ""
		}
		if why := taken[at]; why != "" && why != before {
			s.cfg.Logger.Error(fmt.Sprintf("service port %d/%s of %s is taken, and not served on this slave: %s", p.Port, protocol(p.UDP), p.Name, why))
		}
	}
	changed = !maps.Equal(taken, s.taken)
	s.taken = taken
	return changed
}
