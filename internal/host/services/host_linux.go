package services

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func deviceOf(name string) string { return "ms-" + name }

var errNeedsRoot = errors.New("service discovery needs root")

// Supported says why this host cannot serve names, or returns nil.
func Supported() error {
	if os.Geteuid() != 0 {
		return errNeedsRoot
	}
	if _, err := exec.LookPath("nft"); err != nil {
		return fmt.Errorf("service discovery needs the program nft (nftables): %w", err)
	}
	return nil
}

// Remove deletes the device and the table of the slave with this name, if there are any.
func Remove(ctx context.Context, name string) error {
	device, err := netlink.LinkByName(deviceOf(name))
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		return nil
	}
	if err == nil {
		err = errors.Join(nft(ctx, layout{table: tableOf(name)}.removal()), netlink.LinkDel(device))
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", deviceOf(name), err)
	}
	return nil
}

// prepareHost creates the slave's device, or takes over that of its last run, and returns its subnet.
func prepareHost(cfg *Config) (netip.Prefix, error) {
	if err := Supported(); err != nil {
		return netip.Prefix{}, err
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name = deviceOf(cfg.Name)
	if err := netlink.LinkAdd(&netlink.Bridge{LinkAttrs: attrs}); err != nil && !errors.Is(err, unix.EEXIST) {
		return netip.Prefix{}, fmt.Errorf("create device %s: %w", attrs.Name, err)
	}
	device, err := netlink.LinkByName(attrs.Name)
	if err == nil {
		err = netlink.LinkSetUp(device)
	}
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("start device %s: %w", attrs.Name, err)
	}
	subnet, err := claimSubnet(cfg, device)
	if err == nil && !cfg.LoopbackOnly {
		err = os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0)
	}
	return subnet, err
}

// claimSubnet gives the device the first address of the configured subnet, of the one that it has,
// or of a free one.
func claimSubnet(cfg *Config, device netlink.Link) (netip.Prefix, error) {
	own, _, err := addresses(device)
	if err != nil {
		return netip.Prefix{}, err
	}
	for _, p := range own {
		if p.Masked() == cfg.Subnet || !cfg.Subnet.IsValid() {
			return p.Masked(), nil
		}
		if err := netlink.AddrDel(device, netlinkAddr(p)); err != nil {
			return netip.Prefix{}, fmt.Errorf("remove address %s: %w", p, err)
		}
	}
	candidates := []netip.Prefix{cfg.Subnet}
	if !cfg.Subnet.IsValid() {
		candidates = defaultSubnets(cfg.Name)
	}
	var clash netip.Prefix
	for _, subnet := range candidates {
		if clash, err = overlapping(device, subnet, cfg.Bridge); err != nil {
			return netip.Prefix{}, err
		} else if clash.IsValid() {
			continue
		}
		address := netlinkAddr(netip.PrefixFrom(subnet.Addr().Next(), subnet.Bits()))
		if err := netlink.AddrReplace(device, address); err != nil {
			return netip.Prefix{}, fmt.Errorf("add address %s: %w", address, err)
		}
		// Another slave on this host may have chosen the same at the same moment.
		if clash, err = overlapping(device, subnet, cfg.Bridge); err != nil || !clash.IsValid() {
			return subnet, err
		}
		if err := netlink.AddrDel(device, address); err != nil {
			return netip.Prefix{}, fmt.Errorf("remove address %s: %w", address, err)
		}
	}
	return netip.Prefix{}, fmt.Errorf("subnet %s: this host has %s in it already (allowed: a network that is used nowhere else)", candidates[len(candidates)-1], clash)
}

// defaultSubnets returns the /20 networks of 198.18.0.0/15, which is never routed on the internet,
// starting at one that depends on the name.
func defaultSubnets(name string) (out []netip.Prefix) {
	h := fnv.New32a()
	h.Write([]byte(name))
	for i := range uint32(32) {
		n := byte((h.Sum32() + i) % 32)
		out = append(out, netip.PrefixFrom(netip.AddrFrom4([4]byte{198, 18 + n/16, n % 16 << 4, 0}), 20))
	}
	return out
}

// overlapping returns a network of another device that overlaps the subnet, or zero.
func overlapping(device netlink.Link, subnet, bridge netip.Prefix) (netip.Prefix, error) {
	_, others, err := addresses(device)
	for _, p := range append(others, bridge) {
		if p.Overlaps(subnet) {
			return p, err
		}
	}
	return netip.Prefix{}, err
}

func addresses(device netlink.Link) (own, others []netip.Prefix, err error) {
	var all []netlink.Addr
	for range 100 { // a dump is interrupted when another process changes an address
		if all, err = netlink.AddrList(nil, netlink.FAMILY_V4); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	if err != nil {
		return nil, nil, fmt.Errorf("list the host's addresses: %w", err)
	}
	for _, a := range all {
		ip, _ := netip.AddrFromSlice(a.IP.To4())
		bits, _ := a.Mask.Size()
		if p := netip.PrefixFrom(ip, bits); a.LinkIndex == device.Attrs().Index {
			own = append(own, p)
		} else {
			others = append(others, p)
		}
	}
	return own, others, nil
}

func netlinkAddr(p netip.Prefix) *netlink.Addr {
	return &netlink.Addr{IPNet: &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), 32)}}
}

func nft(ctx context.Context, script string) error {
	cmd := exec.CommandContext(ctx, "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %w: %.1000s", err, bytes.TrimSpace(out))
	}
	return nil
}

// forgetFlows drops the UDP flows to frontends whose backends have changed. A flow that never
// pauses would otherwise stay with a backend that is gone.
func forgetFlows(changed []frontend) error {
	var filters []netlink.CustomConntrackFilter
	for _, f := range changed {
		if !f.udp {
			continue
		}
		filter := &netlink.ConntrackFilter{}
		err := errors.Join(filter.AddProtocol(unix.IPPROTO_UDP), filter.AddPort(netlink.ConntrackOrigDstPort, f.number))
		if f.ip.IsValid() {
			err = errors.Join(err, filter.AddIP(netlink.ConntrackOrigDstIP, f.ip.AsSlice()))
		}
		if err != nil {
			return err
		}
		filters = append(filters, filter)
	}
	if len(filters) == 0 {
		return nil
	}
	_, err := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, filters...)
	return err
}

// portInUse reports whether a process of the host listens on a port. It binds the port for an
// instant without listening, which does not get in the way of a server that sets SO_REUSEADDR.
func portInUse(p port) bool {
	kind := unix.SOCK_STREAM
	if p.udp {
		kind = unix.SOCK_DGRAM
	}
	fd, err := unix.Socket(unix.AF_INET, kind|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return true
	}
	defer unix.Close(fd)
	if !p.udp {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	}
	return unix.Bind(fd, &unix.SockaddrInet4{Port: int(p.number)}) != nil
}

// originalPort returns the port that the client of a redirected connection has dialled.
func originalPort(conn *net.TCPConn) (number uint16, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var address *unix.IPv6Mreq // has room for the sockaddr_in that the kernel returns
	controlErr := raw.Control(func(fd uintptr) { address, err = unix.GetsockoptIPv6Mreq(int(fd), unix.SOL_IP, unix.SO_ORIGINAL_DST) })
	if err = errors.Join(controlErr, err); err != nil {
		return 0, err
	}
	return uint16(address.Multiaddr[2])<<8 | uint16(address.Multiaddr[3]), nil
}
