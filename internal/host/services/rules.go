package services

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	// relayTimeout is how long the kernel sends connections to the relay without a refresh. It frees
	// the service ports at localhost after a slave was killed.
	relayTimeout = time.Minute
	refreshEvery = relayTimeout / 3
)

// A layout is the fixed part of the slave's nftables table.
type layout struct {
	table      string
	subnet     netip.Prefix
	dns, relay uint16 // ports at the resolver's address
}

// A frontend is where clients connect: a port of a virtual IP, or with a zero IP a service port.
type frontend struct {
	ip netip.Addr
	port
}

// A ruleset is the part of the table that follows from the catalog.
type ruleset struct {
	backends map[frontend][]netip.AddrPort // sorted; none means that connections are refused
	relayed  []uint16                      // sorted; TCP service ports that go to the relay if backends lacks them
	narrow   map[port]bool                 // service ports that other hosts reach only at Config.Addresses
}

// backend returns where connections to a port of an endpoint go.
func (c *Config) backend(e *offer.Endpoint, p offer.EndpointPort) (netip.AddrPort, bool) {
	if c.Container != nil {
		if a, ok := c.Container(e.Slave, p); ok {
			return a, true
		}
	}
	ip, err := netip.ParseAddr(e.IP)
	return netip.AddrPortFrom(ip, p.Number), err == nil && ip.Is4() && p.Number != 0
}

// mappedBackends returns what Container answers for a catalog, sorted. That can change by itself.
func (c *Config) mappedBackends(cat *catalog) (out []netip.AddrPort) {
	if c.Container == nil {
		return nil
	}
	for _, s := range cat.Services {
		for i := range s.Endpoints {
			for _, p := range s.Endpoints[i].Ports {
				if a, ok := c.Container(s.Endpoints[i].Slave, p); ok {
					out = append(out, a)
				}
			}
		}
	}
	slices.SortFunc(out, netip.AddrPort.Compare)
	return out
}

// serviceBackends returns the backends of a service port.
func (c *Config) serviceBackends(s *service, at port) (out []netip.AddrPort) {
	for i := range s.Endpoints {
		for _, p := range s.Endpoints[i].Ports {
			if (port{p.ServicePort, p.UDP}) != at {
				continue
			}
			if a, ok := c.backend(&s.Endpoints[i], p); ok {
				out = append(out, a)
			}
		}
	}
	return out
}

// rulesFor derives the rules from a catalog. Service ports in taken are left to the host.
func (c *Config) rulesFor(cat *catalog, taken map[port]string) ruleset {
	r := ruleset{backends: map[frontend][]netip.AddrPort{}, narrow: map[port]bool{}}
	for _, s := range cat.Services {
		for i := range s.Endpoints {
			for _, p := range s.Endpoints[i].Ports {
				if a, ok := c.backend(&s.Endpoints[i], p); ok && s.IP.IsValid() {
					f := frontend{s.IP, port{p.VirtualPort, p.UDP}}
					r.backends[f] = append(r.backends[f], a)
				}
			}
		}
	}
	for _, p := range cat.Ports {
		at := port{p.Port, p.UDP}
		if taken[at] != "" {
			continue
		}
		if p.Narrow && len(c.Addresses) > 0 {
			r.narrow[at] = true
		}
		if !p.UDP {
			r.relayed = append(r.relayed, p.Port)
		}
		if s := cat.Services[p.Name]; s != nil && s.Answered && !c.LoopbackOnly {
			// The kernel does not route from other hosts to the loopback; the relay serves those.
			if all := c.serviceBackends(s, at); !slices.ContainsFunc(all, func(a netip.AddrPort) bool { return a.Addr().IsLoopback() }) {
				r.backends[frontend{port: at}] = all
			}
		}
	}
	for f, all := range r.backends {
		slices.SortFunc(all, netip.AddrPort.Compare)
		r.backends[f] = slices.Compact(all)
	}
	return r
}

// changed returns the frontends whose backends differ between two rulesets, in a fixed order.
func (r ruleset) changed(old ruleset) (out []frontend) {
	for f, now := range r.backends {
		if before, had := old.backends[f]; !had || !slices.Equal(before, now) {
			out = append(out, f)
		}
	}
	for f := range maps.Keys(old.backends) {
		if _, has := r.backends[f]; !has {
			out = append(out, f)
		}
	}
	slices.SortFunc(out, func(a, b frontend) int { return strings.Compare(a.chain(), b.chain()) })
	return out
}

func (f frontend) chain() string {
	if f.ip.IsValid() {
		return fmt.Sprintf("name_%x_%s_%d", f.ip.AsSlice(), protocol(f.udp), f.number)
	}
	return fmt.Sprintf("port_%s_%d", protocol(f.udp), f.number)
}

// element returns the verdict map that leads to the frontend's chain, and its key there.
func (f frontend) element() (in, key string) {
	if f.ip.IsValid() {
		return "names", fmt.Sprintf("%s . %s . %d", f.ip, protocol(f.udp), f.number)
	}
	return "ports", fmt.Sprintf("%s . %d", protocol(f.udp), f.number)
}

func (l layout) removal() string {
	return fmt.Sprintf("table ip %[1]s {}\ndelete table ip %[1]s\n", l.table)
}

// base returns the script that replaces the table by one without services. Its hooks come before
// the bridge's. A connection is refused by sending it to port 1 of the resolver's address.
//
// Loopback and the tasks on the host's network pass the output hook, so no port is narrow for them.
func (l layout) base(cfg *Config) string {
	relayAt := "fib daddr type local"
	if cfg.LoopbackOnly {
		relayAt = "ip daddr 127.0.0.1 iif lo"
	}
	elsewhere := fmt.Sprintf("ip daddr != %s", l.subnet)
	for _, ip := range cfg.Addresses {
		if ip.Is4() {
			elsewhere += fmt.Sprintf(" ip daddr != %s", ip)
		}
	}
	return l.removal() + fmt.Sprintf(`table ip %[1]s {
	map names { type ipv4_addr . inet_proto . inet_service : verdict; }
	map ports { type inet_proto . inet_service : verdict; }
	set tcp_ports { type inet_service; }
	set udp_ports { type inet_service; }
	set narrow { type inet_proto . inet_service; }
	set relayed { type inet_service; timeout %[6]ds; }
	set tried { type ipv4_addr . inet_service; flags dynamic, timeout; timeout %[9]dms; size 65535; }
	set answered { type ipv4_addr . inet_service; flags dynamic, timeout; timeout %[10]dms; size 65535; }
	chain handshake { # at both of its hooks, a packet has the backend's own address
		ct direction original update @tried { ip daddr . tcp dport }
		ct direction reply update @answered { ip saddr . tcp sport }
	}
	chain watch_prerouting {
		type filter hook prerouting priority -90
		tcp flags & syn == syn ct status dnat jump handshake
	}
	chain watch_output {
		type filter hook output priority -90
		tcp flags & syn == syn ct status dnat jump handshake
	}
	chain refuse {
		meta l4proto { tcp, udp } dnat to %[3]s:1
		dnat to %[3]s
	}
	chain dispatch {
		ip daddr %[3]s meta l4proto { tcp, udp } th dport 53 dnat to %[3]s:%[4]d
		ip daddr %[3]s accept
		ip daddr . meta l4proto . th dport vmap @names
		ip daddr %[2]s goto refuse
		ip daddr != 127.0.0.0/8 fib daddr type local meta l4proto . th dport vmap @ports
	}
	chain prerouting {
		type nat hook prerouting priority -110
		iifname != "mb-*" %[11]s meta l4proto . th dport @narrow accept
		jump dispatch
		ip daddr != 127.0.0.0/8 %[7]s tcp dport @relayed dnat to %[3]s:%[5]d
	}
	chain output {
		type nat hook output priority -110
		jump dispatch
		%[8]s tcp dport @relayed dnat to %[3]s:%[5]d
	}
	chain input { # a UDP server on this host would answer a container from the bridge's address
		type nat hook input priority 100
		iifname != "mb-*" accept
		ip daddr %[3]s accept
		ct status dnat meta l4proto udp ct original ip daddr %[2]s snat to ip daddr
		ct status dnat meta l4proto udp ct original proto-dst @udp_ports snat to ip daddr
	}
	chain postrouting { # replies must come back through this host
		type nat hook postrouting priority 90
		# A UDP server that is bound to no address answers from the one that it was asked from.
		oifname "lo" meta l4proto udp ct status dnat ip daddr != %[3]s snat to ip daddr
		oifname "lo" accept
		ct status dnat ct original ip daddr %[2]s masquerade
		ct status dnat meta l4proto tcp ct original proto-dst @tcp_ports masquerade
		ct status dnat meta l4proto udp ct original proto-dst @udp_ports masquerade
	}
}
`, l.table, l.subnet, l.subnet.Addr().Next(), l.dns, l.relay, int(relayTimeout.Seconds()), relayAt, strings.TrimSuffix(relayAt, " iif lo"),
		triedFor.Milliseconds(), answeredFor.Milliseconds(), elsewhere)
}

// script returns the commands that turn the old rules into r, which nft applies atomically.
func (l layout) script(r, old ruleset) string {
	var b strings.Builder
	for _, f := range r.changed(old) {
		in, key := f.element()
		backends, has := r.backends[f]
		_, had := old.backends[f]
		verb := "add"
		switch {
		case !has:
			verb = "delete"
			fmt.Fprintf(&b, "delete element ip %[1]s %[2]s { %[3]s }\nflush chain ip %[1]s %[4]s\ndelete chain ip %[1]s %[4]s\n", l.table, in, key, f.chain())
		case !had:
			fmt.Fprintf(&b, "add chain ip %[1]s %[4]s\nadd element ip %[1]s %[2]s { %[3]s : goto %[4]s }\n", l.table, in, key, f.chain())
		default:
			fmt.Fprintf(&b, "flush chain ip %s %s\n", l.table, f.chain())
		}
		if has {
			fmt.Fprintf(&b, "add rule ip %s %s %s\n", l.table, f.chain(), balance(f, backends))
		}
		if has != had && !f.ip.IsValid() {
			fmt.Fprintf(&b, "%s element ip %s %s_ports { %d }\n", verb, l.table, protocol(f.udp), f.number)
		}
	}
	b.WriteString(l.changeRelayed(r.relayed, old.relayed))
	b.WriteString(l.changeNarrow("delete", old.narrow, r.narrow))
	b.WriteString(l.changeNarrow("add", r.narrow, old.narrow))
	return b.String()
}

// changeNarrow returns the command that adds or deletes the narrow ports that except lacks.
func (l layout) changeNarrow(verb string, ports, except map[port]bool) string {
	var keys []string
	for p := range ports {
		if !except[p] {
			_, key := frontend{port: p}.element()
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return ""
	}
	slices.Sort(keys)
	return fmt.Sprintf("%s element ip %s narrow { %s }\n", verb, l.table, strings.Join(keys, ", "))
}

// changeRelayed returns the commands that turn one sorted list of relayed ports into another.
func (l layout) changeRelayed(ports, old []uint16) (script string) {
	without := func(all, others []uint16) []uint16 {
		return slices.DeleteFunc(slices.Clone(all), func(p uint16) bool {
			_, found := slices.BinarySearch(others, p)
			return found
		})
	}
	if gone := without(old, ports); len(gone) > 0 {
		script = fmt.Sprintf("delete element ip %s relayed %s\n", l.table, setOf(gone))
	}
	if added := without(ports, old); len(added) > 0 {
		script += fmt.Sprintf("add element ip %s relayed %s\n", l.table, setOf(added))
	}
	return script
}

// relayScript returns the commands that start the timeouts of the relayed ports anew.
func (l layout) relayScript(ports []uint16) string {
	return fmt.Sprintf("flush set ip %s relayed\n", l.table) + l.changeRelayed(ports, nil)
}

// balance returns the rule that picks a backend at random.
func balance(f frontend, backends []netip.AddrPort) string {
	switch len(backends) {
	case 0:
		return "goto refuse"
	case 1:
		return fmt.Sprintf("meta l4proto %s dnat to %s", protocol(f.udp), backends[0])
	}
	choices := make([]string, len(backends))
	for i, a := range backends {
		choices[i] = fmt.Sprintf("%d : %s . %d", i, a.Addr(), a.Port())
	}
	return fmt.Sprintf("meta l4proto %s dnat ip addr . port to numgen random mod %d map { %s }", protocol(f.udp), len(backends), strings.Join(choices, ", "))
}
