package services

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const (
	// flushCheckEvery is how often the kernel is asked whether the filter's rules are still there.
	flushCheckEvery = 100 * time.Millisecond
	// admitUnreachable is how long the tasks of an unreachable slave stay admitted. After that its IP
	// may be another host's.
	admitUnreachable = 10 * time.Minute
	// guardGone is how long the ports of a slave that is gone stay guarded. It may only be cut off.
	guardGone = 24 * time.Hour
)

// FilterConfig configures a Filter.
type FilterConfig struct {
	Name   string // as Config.Name
	File   string // holds what the filter knows of other slaves
	Bridge string // the device of the slave's bridge; empty if it has none

	// Send passes a message to the master, if there is one. It must not block.
	Send func(message.FollowServices)
	// Publisher returns the slave that has an available instance at an address, if any.
	Publisher func(netip.AddrPort) offer.SlaveID
	// Restored is called after rules that another program had removed were loaded again.
	Restored func()
	// Failing is called with an error when the rules or the file cannot be written, and with nil
	// when they can again.
	Failing func(error)
	Logger  *slog.Logger
}

// A Container is a task as the filter sees it.
type Container struct {
	Role   string
	Cgroup string     // its own in the v2 hierarchy, if it is on the host's network
	IP     netip.Addr // on the bridge
	Veth   string     // the host's end of its link to the bridge

	Access offer.ServiceAccess
	Ports  []uint16 // of the host
	Mapped []offer.PortMapping
}

// admits returns the role that a private container admits, or "" for all.
func (c *Container) admits() string {
	if c.Access == offer.AccessCluster {
		return ""
	}
	return c.Role
}

// A Filter keeps everybody but the admitted tasks from connecting to private tasks, on this slave and
// on others. Package message describes the protocol. Its methods are safe for concurrent use.
type Filter struct {
	cfg        FilterConfig
	cgroups    string // where the v2 hierarchy is mounted
	apply      func(ctx context.Context, script string) error
	wake, save chan struct{}
	file       stateLog[filterState] // belongs to the goroutine that stores

	mu          sync.Mutex
	state       filterState
	containers  map[string]Container
	damaged     bool                     // the file could not be read
	dirty       bool                     // the kernel may lack a change
	unreported  bool                     // the master lacks this slave's guard
	again       bool                     // an earlier connection was sent that guard
	run         uint64                   // see message.FollowServices; zero until a master with digests is connected
	received    map[offer.SlaveID]bool   // guards that the kernel may lack
	enforced    map[offer.SlaveID]uint64 // guards to confirm once they are stored
	programming sync.Mutex               // before mu; guards what follows
	loaded      *filterScript            // in the kernel; nil if unknown
	loadedAt    time.Time                // as a whole
}

// OpenFilter checks that the host can filter. It leaves the rules of an earlier run until Recover.
func OpenFilter(ctx context.Context, cfg FilterConfig) (*Filter, error) {
	f := newFilter(cfg)
	var err error
	if f.cgroups, err = findCgroups(); err != nil {
		return nil, err
	}
	trial := filterRules{table: filterTableOf(cfg.Name) + "_trial", bridge: cfg.Bridge, cgroups: f.cgroups}
	if err := nft(ctx, trial.trial()); err != nil {
		return nil, err
	}
	return f, nil
}

func newFilter(cfg FilterConfig) *Filter {
	f := &Filter{cfg: cfg, apply: nft, wake: make(chan struct{}, 1), save: make(chan struct{}, 1), containers: map[string]Container{},
		received: map[offer.SlaveID]bool{}, enforced: map[offer.SlaveID]uint64{}}
	f.file = &changeLog[filterState, filterChange]{path: cfg.File, diff: (*filterState).changeSince}
	data, changes, err := readWithChanges(cfg.File)
	var bad error
	f.state, bad = decodeFilterState(data, changes)
	if f.damaged = bad != nil && !errors.Is(err, fs.ErrNotExist); f.damaged {
		cfg.Logger.Warn("discarding the stored private ports; the kernel keeps its rules until they change", "err", errors.Join(err, bad))
	}
	return f
}

// RemoveFilter deletes the rules and the file of a slave that has filtered.
func RemoveFilter(ctx context.Context, cfg FilterConfig) error {
	if err := nft(ctx, filterRules{table: filterTableOf(cfg.Name), bridge: cfg.Bridge}.removal()); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(cfg.File+changesSuffix), os.RemoveAll(cfg.File))
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (f *Filter) changed() {
	f.dirty = true
	signal(f.wake)
}

// nextVersion follows the clock, so that versions also grow after the file was lost.
func (f *Filter) nextVersion() uint64 {
	f.state.Version = max(f.state.Version+1, uint64(time.Now().UnixMicro()))
	f.unreported, f.again = true, false
	f.changed()
	return f.state.Version
}

// Recover takes the containers of the slave's last run. Call it before any other method.
func (f *Filter) Recover(running map[string]Container) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id := range f.state.Since {
		if !running[id].Access.Private() {
			delete(f.state.Since, id)
			f.nextVersion()
		}
	}
	for id, c := range running {
		f.put(id, c)
	}
	f.dirty = !f.damaged
	signal(f.wake)
}

func (f *Filter) put(id string, c Container) {
	f.containers[id] = c
	if c.Access.Private() && f.state.Since[id] == 0 {
		f.state.Since[id] = f.nextVersion()
	}
}

// Add returns when the kernel knows a container. While the cluster has no private task, that is at once.
func (f *Filter) Add(ctx context.Context, id string, c Container) error {
	f.mu.Lock()
	if c.Access.Private() {
		n := len(c.Ports)
		for other := range f.state.Since {
			if other != id {
				n += len(f.containers[other].Ports)
			}
		}
		if n > message.MaxGuardedPorts {
			f.mu.Unlock()
			return offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("the slave would have %d private ports (allowed: at most %d)", n, message.MaxGuardedPorts))
		}
	}
	f.put(id, c)
	needed := f.needed()
	f.dirty = f.dirty || needed
	f.mu.Unlock()
	if !needed {
		return nil
	}
	return f.program(ctx)
}

func (f *Filter) needed() bool { return len(f.state.Since) > 0 || len(f.state.Guards) > 0 }

// Remove forgets a container whose processes have ended, and returns it.
func (f *Filter) Remove(id string) Container {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := f.containers[id]
	delete(f.containers, id)
	if f.state.Since[id] != 0 {
		delete(f.state.Since, id)
		f.nextVersion()
		if len(f.state.Since) == 0 { // a later private task needs new confirmations
			clear(f.state.Admitted)
		}
	}
	return c
}

// HasPrivate reports whether the slave runs a private task.
func (f *Filter) HasPrivate() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.state.Since) > 0
}

// Refuses reports whether a container on the host's network may not connect to a port of the host.
func (f *Filter) Refuses(id string, port uint16) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for other := range f.state.Since {
		if c, from := f.containers[other], f.containers[id]; !from.IP.IsValid() && slices.Contains(c.Ports, port) {
			return !within(from.Role, c.admits())
		}
	}
	return false
}

// Guards reports whether an address is that of a private task.
func (f *Filter) Guards(a netip.AddrPort) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id := range f.state.Since {
		if c := f.containers[id]; c.IP == a.Addr() || a.Addr().String() == f.state.IP && slices.Contains(c.Ports, a.Port()) {
			return true
		}
	}
	for _, g := range f.state.Guards {
		if g.IP == a.Addr().String() && slices.ContainsFunc(g.Ports, func(p message.GuardedPorts) bool { return slices.Contains(p.Numbers, a.Port()) }) {
			return true
		}
	}
	return false
}

// Update takes a message from the master, and reports whether it was for the filter.
func (f *Filter) Update(m *message.Services) bool {
	changes := len(m.Guards) + len(m.Confirmed) + len(m.Peers)
	if changes == 0 && m.Summary == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if m.Summary != nil {
		f.compare(m.Summary)
	}
	if changes == 0 {
		return true
	}
	s := &f.state
	for _, g := range m.Guards {
		if ip, err := netip.ParseAddr(g.IP); err != nil || !ip.Is4() || len(g.Ports) == 0 {
			delete(s.Guards, g.Slave)
		} else {
			s.Guards[g.Slave], f.received[g.Slave] = heldGuard{Guard: g}, true
		}
	}
	for _, c := range m.Confirmed {
		if from, err := netip.ParseAddr(c.From); err == nil && from.Is4() && c.Version <= s.Version {
			s.Admitted[c.Slave] = admission{From: from, Version: c.Version, run: c.Run}
		}
	}
	for _, p := range m.Peers {
		s.applyPeer(p, time.Now())
	}
	f.changed()
	return true
}

func (s *filterState) applyPeer(p message.Peer, now time.Time) {
	if a, ok := s.Admitted[p.Slave]; p.State != message.PeerUnreachable {
		delete(s.Admitted, p.Slave)
	} else if ok && a.Expires.IsZero() {
		a.Expires = now.Add(admitUnreachable)
		s.Admitted[p.Slave] = a
	}
	if g, ok := s.Guards[p.Slave]; p.State == message.PeerUnfiltered {
		delete(s.Guards, p.Slave)
	} else if ok {
		g.Away = true
		if p.State == message.PeerGone && g.Expires.IsZero() {
			g.Expires = now.Add(guardGone)
		}
		s.Guards[p.Slave] = g
	}
}

// expire drops what is left of absent slaves, including a guard whose host has become another slave.
func (f *Filter) expire(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := &f.state
	before := len(s.Admitted) + len(s.Guards)
	over := func(t time.Time) bool { return !t.IsZero() && !now.Before(t) }
	maps.DeleteFunc(s.Admitted, func(_ offer.SlaveID, a admission) bool { return over(a.Expires) })
	maps.DeleteFunc(s.Guards, func(id offer.SlaveID, g heldGuard) bool {
		ip, _ := netip.ParseAddr(g.IP)
		reused := func(port uint16) bool {
			by := f.cfg.Publisher(netip.AddrPortFrom(ip, port))
			return by != "" && by != id
		}
		return over(g.Expires) || g.Away && slices.ContainsFunc(g.Ports, func(p message.GuardedPorts) bool { return slices.ContainsFunc(p.Numbers, reused) })
	})
	if len(s.Admitted)+len(s.Guards) < before {
		f.changed()
	}
}

// program brings the kernel up to date, and then reports this slave's guard. Changes that arrive
// meanwhile share the next update.
func (f *Filter) program(ctx context.Context) error {
	f.programming.Lock()
	defer f.programming.Unlock()
	f.mu.Lock()
	if !f.dirty && !f.unreported {
		f.mu.Unlock()
		return nil
	}
	rules, report, versions := f.rules(), f.unreported, map[offer.SlaveID]uint64{}
	again := f.again
	guard := message.Guard{IP: f.state.IP, Version: f.state.Version}
	for _, id := range slices.Sorted(maps.Keys(f.state.Since)) {
		if c := f.containers[id]; len(c.Ports) > 0 {
			guard.Ports = append(guard.Ports, message.GuardedPorts{Role: c.admits(), Numbers: c.Ports})
		}
	}
	for id := range f.received {
		versions[id] = f.state.Guards[id].Version
	}
	clear(f.received)
	f.dirty, f.unreported = false, false
	f.mu.Unlock()

	err := f.loadRules(ctx, rules)

	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		f.dirty, f.unreported = true, f.unreported || report
		for id := range versions {
			f.received[id] = true
		}
		return err
	}
	maps.Copy(f.enforced, versions)
	if report && guard.IP != "" {
		f.cfg.Send(message.FollowServices{Guard: &guard, Again: again && f.again})
	}
	signal(f.save)
	return nil
}

// restore loads the rules again if another program has removed them, and reports whether it has.
func (f *Filter) restore(ctx context.Context) (restored bool, err error) {
	f.programming.Lock()
	f.mu.Lock()
	expected := f.needed() && !f.dirty && f.loaded != nil
	f.mu.Unlock()
	if restored = expected && !hasFilterRules(filterTableOf(f.cfg.Name), f.cfg.Bridge != ""); restored {
		f.mu.Lock()
		f.loaded, f.dirty = nil, true
		f.mu.Unlock()
	}
	f.programming.Unlock()
	if !restored {
		return false, nil
	}
	return true, f.program(ctx)
}

// store writes the file, and then confirms guards: a restart must not forget a confirmed one.
func (f *Filter) store() error {
	f.mu.Lock()
	state := f.state.clone()
	versions, ips := maps.Clone(f.enforced), map[offer.SlaveID]string{}
	for id := range versions {
		ips[id] = f.state.Guards[id].IP
	}
	f.mu.Unlock()
	if err := f.file.save(state); err != nil {
		return err
	}
	var confirm []message.Confirmation
	for id, version := range versions {
		if from := sourceTowards(ips[id]); from != "" {
			confirm = append(confirm, message.Confirmation{Slave: id, Version: version, From: from})
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.enforced, func(id offer.SlaveID, version uint64) bool { return versions[id] == version })
	if len(confirm) > 0 {
		f.cfg.Send(message.FollowServices{Confirm: confirm})
	}
	return nil
}

// sourceTowards returns the address that this host uses to reach an IP, or "". It sends nothing.
func sourceTowards(ip string) string {
	to, err := netip.ParseAddr(ip)
	if err != nil {
		return ""
	}
	conn, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9)))
	if err != nil {
		return ""
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).IP.String()
}

// Run keeps the rules up to date until ctx ends. They stay in the kernel when it returns.
func (f *Filter) Run(ctx context.Context) {
	stored := make(chan error)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { // a hung disk must not delay the rules
		for {
			select {
			case <-f.save:
			case <-ctx.Done():
				return
			}
			select {
			case stored <- f.store():
			case <-ctx.Done():
			}
		}
	})
	often, seldom := time.NewTicker(flushCheckEvery), time.NewTicker(checkEvery)
	defer often.Stop()
	defer seldom.Stop()
	var rulesErr, fileErr error
	for failing := false; ; {
		select {
		case <-f.wake:
			rulesErr = f.program(ctx)
		case <-often.C:
			if restored, err := f.restore(ctx); restored {
				rulesErr = err
				f.cfg.Restored()
			}
		case <-seldom.C:
			f.expire(time.Now())
			rulesErr = f.program(ctx)
			if fileErr != nil {
				signal(f.save)
			}
		case fileErr = <-stored:
		case <-ctx.Done():
			return
		}
		if err := errors.Join(rulesErr, fileErr); (err != nil) != failing && ctx.Err() == nil {
			failing = err != nil
			f.cfg.Failing(err)
		}
	}
}
