package bridge

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// An isolator is the bridge isolator.
type isolator struct {
	cfg     Config
	link    string     // the bridge's name
	gateway netip.Addr // the machine's address there

	mu   sync.Mutex // held while the machine's network is changed
	held map[string]*member
	last netip.Addr // given to a container, so that the next gets one that nobody had lately
}

// A member is a container on the bridge.
type member struct {
	address netip.Addr
	ports   []offer.PortMapping
}

var (
	_ isolation.Isolator  = (*isolator)(nil)
	_ isolation.Recoverer = (*isolator)(nil)
	_ isolation.Enforcer  = (*isolator)(nil)
)

// New returns a bridge isolator, whose bridge is there. The error says in a line what is wrong with the configuration, or missing on this machine.
func New(cfg Config) (isolation.Isolator, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if !cfg.Subnet.IsValid() || cfg.Name == "" {
		return nil, errors.New("bridge: bridge networks are unavailable: no subnet is set")
	}
	if os.Geteuid() != 0 {
		return nil, errors.New("bridge: bridge networks need root")
	}
	if _, err := exec.LookPath("nft"); err != nil {
		return nil, fmt.Errorf("bridge: bridge networks need the program nft (nftables): %w", err)
	}
	i := &isolator{cfg: cfg, link: linkOf(cfg.Name), gateway: cfg.Subnet.Addr().Next(), held: map[string]*member{}}
	i.last = i.gateway
	if err := i.raise(); err != nil {
		return nil, fmt.Errorf("bridge: %w", err)
	}
	return i, nil
}

func linkOf(name string) string { return "mb-" + name }

// Remove removes what a slave of this name has made, if anything, for one that gives no such networks any more. Containers that still have one reach
// nobody from then on, and the machine's ports lead nowhere.
func Remove(ctx context.Context, name string) error {
	bridge, err := netlink.LinkByName(linkOf(name))
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		return nil
	}
	if err == nil {
		err = nft(ctx, fmt.Sprintf("table ip meros_%[1]s {}\ndelete table ip meros_%[1]s\n", name))
	}
	if err == nil {
		err = netlink.LinkDel(bridge) // last: while it is there, there may be more
	}
	if err != nil {
		return fmt.Errorf("bridge: remove %s: %w", linkOf(name), err)
	}
	return nil
}

// raise makes the bridge, or takes it as an earlier run of the slave has left it.
func (i *isolator) raise() error {
	bridge, err := netlink.LinkByName(i.link)
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		attrs := netlink.NewLinkAttrs()
		attrs.Name = i.link
		if err = netlink.LinkAdd(&netlink.Bridge{LinkAttrs: attrs}); err == nil {
			bridge, err = netlink.LinkByName(i.link)
		}
	}
	if err != nil {
		return fmt.Errorf("make %s: %w", i.link, err)
	}
	if err := i.pinMAC(bridge); err != nil {
		return fmt.Errorf("set the MAC address of %s: %w", i.link, err)
	}
	taken, err := whole(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_V4) })
	if err != nil {
		return fmt.Errorf("addresses of this machine: %w", err)
	}
	for _, a := range taken {
		ip, _ := netip.AddrFromSlice(a.IP.To4())
		ones, _ := a.Mask.Size()
		here, own := netip.PrefixFrom(ip, ones), a.LinkIndex == bridge.Attrs().Index
		switch {
		case !own && here.Overlaps(i.cfg.Subnet):
			return fmt.Errorf("subnet %s: this machine has %s in it already (allowed: a network that is used nowhere else)", i.cfg.Subnet, here)
		case own && here != netip.PrefixFrom(i.gateway, i.cfg.Subnet.Bits()): // of a subnet that the slave had before
			if err := netlink.AddrDel(bridge, &a); err != nil {
				return fmt.Errorf("address %s of %s: %w", here, i.link, err)
			}
		}
	}
	if err := netlink.AddrReplace(bridge, i.address(i.gateway)); err != nil {
		return fmt.Errorf("address of %s: %w", i.link, err)
	}
	if err := netlink.LinkSetUp(bridge); err != nil {
		return fmt.Errorf("start %s: %w", i.link, err)
	}
	// The second lets programs on the machine itself reach containers at localhost's ports.
	for _, name := range []string{"ip_forward", "conf/" + i.link + "/route_localnet"} {
		if err := os.WriteFile(filepath.Join("/proc/sys/net/ipv4", name), []byte("1"), 0); err != nil {
			return err
		}
	}
	return nil
}

// pinMAC keeps the bridge's MAC address from changing. Unless one is set, a bridge borrows the lowest
// of its ports, and when that container stops, the others keep sending to it until their ARP
// entries expire. A bridge that has ports keeps the address that its containers know.
func (i *isolator) pinMAC(bridge netlink.Link) error {
	mac := bridge.Attrs().HardwareAddr
	if !slices.ContainsFunc(mac, func(b byte) bool { return b != 0 }) { // it has lost its last port
		sum := sha256.Sum256([]byte(i.link))
		mac = append(net.HardwareAddr{0x02}, sum[:5]...) // locally administered
	}
	return netlink.LinkSetHardwareAddr(bridge, mac)
}

// Mapped returns the container's address to which a port of the host leads.
func (i *isolator) Mapped(hostPort uint16, udp bool) (netip.AddrPort, bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, m := range i.held {
		for _, p := range m.ports {
			if p.Host == hostPort && p.UDP == udp {
				return netip.AddrPortFrom(m.address, p.Container), true
			}
		}
	}
	return netip.AddrPort{}, false
}

// Link returns a container's address and the host's end of its veth pair, if it is on the bridge.
func (i *isolator) Link(container string) (netip.Addr, string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if m := i.held[container]; m != nil {
		return m.address, i.cable(container)
	}
	return netip.Addr{}, ""
}

// listTries is how often something is listed while others change it.
const listTries = 100

// whole lists something again when it was changed meanwhile, so that the list may lack what has been there all the time.
func whole[T any](list func() ([]T, error)) (all []T, err error) {
	for range listTries {
		if all, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return all, err
}

func (i *isolator) address(a netip.Addr) *netlink.Addr {
	return &netlink.Addr{IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(i.cfg.Subnet.Bits(), 32)}}
}

// Name implements isolation.Isolator.
func (*isolator) Name() string { return "bridge" }

// Enforces implements isolation.Enforcer.
func (*isolator) Enforces() []isolation.Feature { return []isolation.Feature{isolation.FeatureBridge} }

// Prepare gives the container its address, and a file that says where names are looked up: not the machine's if that would lead it to itself.
func (i *isolator) Prepare(_ context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	if spec.Network != offer.NetworkBridge {
		return nil
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.held[spec.Container] == nil {
		address, err := i.free()
		if err != nil {
			return err
		}
		i.held[spec.Container] = &member{address: address, ports: spec.Ports}
	}
	if plan.Namespaces != nil {
		nameContainer(plan.Namespaces, spec.Container, i.held[spec.Container].address)
	}
	if file := resolver("/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"); file != "" {
		at := "/etc/resolv.conf"
		if spec.Image == nil {
			if at, _ = filepath.EvalSymlinks(at); at == file {
				return nil // the container sees it as it is
			}
		}
		if slices.ContainsFunc(plan.Mounts, func(m isolation.Mount) bool { return m.Target == at }) {
			return nil // the task brings its own
		}
		plan.Mounts = append(plan.Mounts, isolation.Mount{Field: "network", Target: at, Source: file, ReadOnly: true})
	}
	return nil
}

// free returns an address that no container has.
func (i *isolator) free() (netip.Addr, error) {
	taken := map[netip.Addr]bool{}
	for _, m := range i.held {
		taken[m.address] = true
	}
	for a, turns := i.last.Next(), 0; turns < 2; a = a.Next() {
		if !i.cfg.Subnet.Contains(a.Next()) { // the last of a network is everybody's
			a, turns = i.gateway, turns+1
		} else if !taken[a] {
			i.last = a
			return a, nil
		}
	}
	return netip.Addr{}, offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("network: the %d containers on the bridge use every address of %s", len(taken), i.cfg.Subnet))
}

// resolver returns the first of some files, without links, that names somebody else than the loopback to look up names.
func resolver(files ...string) string {
	for _, f := range files {
		real, err := filepath.EvalSymlinks(f)
		if err != nil {
			continue
		}
		text, _ := os.ReadFile(real)
		for line := range strings.Lines(string(text)) {
			if word := strings.Fields(line); len(word) > 1 && word[0] == "nameserver" {
				if a, err := netip.ParseAddr(word[1]); err == nil && !a.IsLoopback() {
					return real
				}
			}
		}
	}
	return ""
}

// Attach gives the container its cable, and leads its ports to it.
func (i *isolator) Attach(ctx context.Context, container string, pid int) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	m := i.held[container]
	if m == nil {
		return nil
	}
	if err := i.plug(m, i.cable(container), pid); err != nil {
		return fmt.Errorf("network: %w", err)
	}
	if err := i.lead(ctx); err != nil {
		return err
	}
	m.greet()
	return nil
}

// greet has datagrams come to the container that somebody keeps sending to one of its ports since before it was there: the system remembers for as long
// as they come where they went, such as to the container that had the port before. It is no error that a system cannot be told so.
func (m *member) greet() {
	for _, p := range m.ports {
		if !p.UDP {
			continue
		}
		f := &netlink.ConntrackFilter{}
		if f.AddProtocol(unix.IPPROTO_UDP) == nil && f.AddPort(netlink.ConntrackOrigDstPort, p.Host) == nil {
			_, _ = netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, f)
		}
	}
}

// cable is the name of the machine's end of a container's cable.
func (i *isolator) cable(container string) string {
	sum := sha256.Sum256([]byte(i.cfg.Name + "/" + container))
	return "mc-" + hex.EncodeToString(sum[:6])
}

func (i *isolator) plug(m *member, cable string, pid int) error {
	if old, err := netlink.LinkByName(cable); err == nil {
		if old.Attrs().Alias == m.address.String() {
			return nil // an earlier run of the slave has done it
		}
		if err := netlink.LinkDel(old); err != nil {
			return err
		}
	}
	own, err := netns.GetFromPid(pid)
	if err != nil {
		return err
	}
	defer own.Close()
	here, err := netns.Get()
	if err != nil {
		return err
	}
	defer here.Close()
	if own.Equal(here) {
		return fmt.Errorf("process %d is in the host's network namespace", pid)
	}
	bridge, err := netlink.LinkByName(i.link)
	if err != nil {
		return err
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MasterIndex = cable, bridge.Attrs().Index
	veth := &netlink.Veth{LinkAttrs: attrs, PeerName: "eth0", PeerNamespace: netlink.NsFd(own)}
	if err := netlink.LinkAdd(veth); err != nil {
		return fmt.Errorf("create a veth pair: %w", err)
	}
	// A container that asks for its own port by the machine's name gets the packet back on the way on which it came.
	if err := errors.Join(netlink.LinkSetHairpin(veth, true), netlink.LinkSetUp(veth)); err != nil {
		return err
	}
	inside, err := netlink.NewHandleAt(own, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer inside.Close()
	end, err := inside.LinkByName("eth0")
	if err != nil {
		return err
	}
	for _, do := range []func() error{
		func() error { return inside.AddrAdd(end, i.address(m.address)) },
		func() error { return inside.LinkSetUp(end) },
		func() error {
			return inside.RouteAdd(&netlink.Route{LinkIndex: end.Attrs().Index, Gw: i.gateway.AsSlice()})
		},
		func() error { return netlink.LinkSetAlias(veth, m.address.String()) }, // last: it says that all is done
	} {
		if err := do(); err != nil {
			return err
		}
	}
	return nil
}

// Cleanup implements isolation.Isolator.
func (i *isolator) Cleanup(ctx context.Context, container string) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.held[container] == nil {
		return nil
	}
	if err := unplug(i.cable(container)); err != nil {
		return err
	}
	delete(i.held, container)
	return i.lead(ctx)
}

// unplug removes a cable, which the system may be removing by itself, with the container's end.
func unplug(cable string) error {
	link, err := netlink.LinkByName(cable)
	if err == nil {
		err = netlink.LinkDel(link)
	}
	if err != nil && !errors.As(err, new(netlink.LinkNotFoundError)) && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("network: remove veth %s: %w", cable, err)
	}
	return nil
}

// Recover implements isolation.Recoverer. A container whose Spec cannot be read any more keeps its address, and is reached at its ports no longer.
func (i *isolator) Recover(ctx context.Context, running []isolation.Recovered) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	bridge, err := netlink.LinkByName(i.link)
	if err != nil {
		return err
	}
	links, err := whole(netlink.LinkList)
	if err != nil {
		return err
	}
	addresses := map[string]string{} // by cable
	for _, l := range links {
		if a := l.Attrs(); a.MasterIndex == bridge.Attrs().Index {
			addresses[a.Name] = a.Alias
		}
	}
	var without []*member
	for _, r := range running {
		cable := i.cable(r.Spec.Container)
		text, plugged := addresses[cable]
		delete(addresses, cable)
		if !plugged && r.Spec.Network != offer.NetworkBridge {
			continue
		}
		m := &member{ports: r.Spec.Ports}
		if m.address, err = netip.ParseAddr(text); err != nil || !i.cfg.Subnet.Contains(m.address) {
			without = append(without, m)
		}
		i.held[r.Spec.Container] = m
	}
	for _, m := range without {
		if m.address, err = i.free(); err != nil {
			return err
		}
	}
	for cable := range addresses {
		if err := unplug(cable); err != nil {
			return err
		}
	}
	return i.lead(ctx)
}

// RestoreRules loads the slave's nftables table again if containers need it and it is gone or empty,
// as after a firewall reload. It reports whether it did.
func (i *isolator) RestoreRules(ctx context.Context) (restored bool, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if len(i.held) == 0 {
		return false, nil
	}
	out, err := exec.CommandContext(ctx, "nft", "list", "chain", "ip", "meros_"+i.cfg.Name, "leaving").Output()
	if err == nil && bytes.Contains(out, []byte("masquerade")) {
		return false, nil
	}
	err = i.lead(ctx)
	return err == nil, err
}

// lead has the system lead packets to and from containers as they are now.
func (i *isolator) lead(ctx context.Context) error { return nft(ctx, i.rules()) }

func nft(ctx context.Context, text string) error {
	cmd := exec.CommandContext(ctx, "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("network: nft: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}

// rules are all of the slave's table. Priorities are those that nftables calls raw, dstnat and srcnat.
func (i *isolator) rules() string {
	var ports []string
	for _, m := range i.held {
		for _, p := range m.ports {
			protocol := "tcp"
			if p.UDP {
				protocol = "udp"
			}
			ports = append(ports, fmt.Sprintf("\t\t%s dport %d dnat to %s:%d\n", protocol, p.Host, m.address, p.Container))
		}
	}
	slices.Sort(ports)
	return fmt.Sprintf(`table ip meros_%[1]s {}
delete table ip meros_%[1]s
table ip meros_%[1]s {
	chain ports {
%[4]s	}
	chain loopback { # is the machine's own
		type filter hook prerouting priority -300
		iifname %[2]q ip daddr 127.0.0.0/8 drop
	}
	chain arriving {
		type nat hook prerouting priority -100
		fib daddr type local jump ports
	}
	chain beginning {
		type nat hook output priority -100
		fib daddr type local jump ports
	}
	chain leaving { # in the machine's name, as does what comes back to the bridge by way of the machine
		type nat hook postrouting priority 100
		ip saddr %[3]s oifname != %[2]q masquerade
		ip saddr { 127.0.0.0/8, %[3]s } oifname %[2]q ct status dnat masquerade
	}
}
`, i.cfg.Name, i.link, i.cfg.Subnet, strings.Join(ports, ""))
}
