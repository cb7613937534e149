package servicedial

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/servicename"
	"github.com/meros-project/meros/offer"
)

// maxAddresses bounds an answer. Each lookup of a larger service draws anew.
const maxAddresses = 16

// A Target is one port of a service.
type Target struct {
	Name string // canonical
	Port uint16 // the virtual port
	UDP  bool
}

// An Answer says where to connect.
type Answer struct {
	Addresses []string `json:"addresses,omitempty"` // each an IP:PORT
	Why       string   `json:"why,omitempty"`       // why there are none
}

// isService reports whether an address is in the cluster's domain. Names such as _peers.db.meros are
// left to DNS.
func isService(address string) bool {
	host := address
	if split, _, err := net.SplitHostPort(address); err == nil {
		host = split
	}
	inDomain := len(servicename.Canonical(host)) < len(host)
	return inDomain && !strings.HasPrefix(host, "_")
}

func parseTarget(network, address string) (Target, error) {
	host, port, _ := net.SplitHostPort(address)
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return Target{}, fmt.Errorf("the port is %.20q (allowed: a virtual port of the service, from 1 to 65535)", port)
	}
	if err := servicename.Validate(host); err != nil {
		return Target{}, err
	}

	t := Target{Name: servicename.Canonical(host), Port: uint16(number)}
	switch network {
	case "tcp", "tcp4":
	case "udp", "udp4":
		t.UDP = true
	default:
		return Target{}, fmt.Errorf("the network is %.20q (allowed for a service: tcp, tcp4, udp or udp4)", network)
	}
	return t, nil
}

func (t Target) network() string {
	if t.UDP {
		return "udp"
	}
	return "tcp"
}

func (t Target) address() string { return fmt.Sprintf("%s.%s:%d", t.Name, servicename.Domain, t.Port) }

// At answers with the target's own port at these addresses.
func (t Target) At(ips ...netip.Addr) Answer {
	var addresses []string
	for _, ip := range ips {
		addresses = append(addresses, netip.AddrPortFrom(ip, t.Port).String())
	}
	return Answer{Addresses: sample(addresses)}
}

// Among answers with the endpoints that serve the target.
func (t Target) Among(endpoints []offer.Endpoint) Answer {
	var addresses []string
	for _, e := range endpoints {
		ip, err := netip.ParseAddr(e.IP)
		for _, p := range e.Ports {
			if err == nil && p.VirtualPort == t.Port && p.UDP == t.UDP {
				addresses = append(addresses, netip.AddrPortFrom(ip, p.Number).String())
			}
		}
	}

	switch {
	case len(addresses) > 0:
		return Answer{Addresses: sample(addresses)}
	case len(endpoints) == 0:
		return Answer{Why: "the service has no available instance"}
	}
	return Answer{Why: fmt.Sprintf("no available instance has the virtual port %d/%s (allowed: %s)", t.Port, t.network(), virtualPorts(endpoints[0]))}
}

func virtualPorts(e offer.Endpoint) string {
	if len(e.Ports) == 0 {
		return "none, until its Discovery has a port"
	}
	var ports []string
	for _, p := range e.Ports {
		ports = append(ports, fmt.Sprintf("%d/%s", p.VirtualPort, Target{UDP: p.UDP}.network()))
	}
	return strings.Join(ports, ", ")
}

// sample returns up to maxAddresses of the addresses, in random order.
func sample(addresses []string) []string {
	mixed := slices.Clone(addresses)
	rand.Shuffle(len(mixed), func(i, j int) { mixed[i], mixed[j] = mixed[j], mixed[i] })
	return slices.Clone(mixed[:min(len(mixed), maxAddresses)])
}
