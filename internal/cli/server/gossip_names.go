package server

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/meros-project/meros/election/discovery"
	"github.com/meros-project/meros/internal/base/servicename"
)

// memberNames returns the IPv4 addresses of the live members by role and by node name. A node's name
// hides a role of the same name. Names that are not valid in DNS are left out.
func memberNames(members []discovery.Member) map[string][]netip.Addr {
	roles, nodes := map[string][]netip.Addr{}, map[string][]netip.Addr{}
	add := func(to map[string][]netip.Addr, name string, ip netip.Addr) {
		if name = strings.ToLower(name); servicename.Validate(name+".serf") == nil {
			to[name] = append(to[name], ip)
		}
	}
	for _, m := range members {
		if a, err := netip.ParseAddrPort(m.Address); err == nil && m.State == discovery.Alive && a.Addr().Unmap().Is4() {
			add(nodes, m.Name, a.Addr().Unmap())
			add(roles, m.Tags[discovery.TagRole], a.Addr().Unmap())
		}
	}
	maps.Copy(roles, nodes)
	for name, ips := range roles {
		slices.SortFunc(ips, netip.Addr.Compare)
		roles[name] = slices.Compact(ips)
	}
	return roles
}
