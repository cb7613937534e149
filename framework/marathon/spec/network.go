package spec

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/offer"
)

// Networks of an app. With Bridged, ports stand in Container.PortMappings, as clients of Docker's bridge have them; see App.apart.
const (
	Host    = "host"
	Bridged = "container/bridge"
	// ownAddress asks for an address for each instance on a named network. It is Bridged, except that
	// every instance has a network of its own.
	ownAddress = "container"
)

// A Network says how an app's ports are written down.
type Network struct {
	Mode string `json:"mode"`
}

// A Port is one that every instance gets on its host.
type Port struct {
	Port     int               `json:"port"` // for the service; of the host too with App.RequirePorts
	Protocol string            `json:"protocol"`
	Name     string            `json:"name,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
}

// A Mapping is a Port of an app whose network is Bridged. A program finds the host's number in $PORT0 and so on.
type Mapping struct {
	ContainerPort int               `json:"containerPort"` // where it listens; 0: the host's
	HostPort      int               `json:"hostPort"`      // 0: any
	ServicePort   int               `json:"servicePort"`
	Protocol      string            `json:"protocol"`
	Name          string            `json:"name,omitempty"`
	Labels        map[string]string `json:"labels,omitempty"`
}

func (a *App) bridged() bool { return a.Networks[0].Mode != Host && a.Container != nil }

// apart reports whether instances need networks of their own: one that listens on a port that is not its host's. Others have their host's network.
func (a *App) apart() bool {
	if a.Networks[0].Mode == ownAddress {
		return true
	}
	return a.bridged() && slices.ContainsFunc(a.Container.PortMappings, func(m Mapping) bool { return m.ContainerPort != 0 && m.ContainerPort != m.HostPort })
}

// inside are the ports that an instance listens on which has these of its host.
func (a *App) inside(ports []int) []int {
	if !a.apart() {
		return ports
	}
	out := slices.Clone(ports)
	for i, m := range a.Container.PortMappings[:len(ports)] {
		if m.ContainerPort != 0 {
			out[i] = m.ContainerPort
		}
	}
	return out
}

// leads are the ports of its host that lead to an instance.
func (a *App) leads(ports []int) (out []offer.PortMapping) {
	if !a.apart() {
		return nil
	}
	inside := a.inside(ports)
	for i, p := range ports {
		for _, protocol := range strings.Split(a.Container.PortMappings[i].Protocol, ",") {
			out = append(out, offer.PortMapping{Host: uint16(p), Container: uint16(inside[i]), UDP: protocol == "udp"})
		}
	}
	return out
}

// Served are the ports that every instance gets on its host, wherever they stand in the definition. They are not to be changed.
func (a *App) Served() []Port {
	if !a.bridged() {
		return a.PortDefinitions
	}
	out := make([]Port, len(a.Container.PortMappings))
	for i, m := range a.Container.PortMappings {
		out[i] = Port{m.ServicePort, m.Protocol, m.Name, m.Labels}
	}
	return out
}

// Serve gives the ports of an app that nobody else has yet their numbers for the service, in the order of Served.
func (a *App) Serve(ports []int) {
	if !a.bridged() {
		a.PortDefinitions = slices.Clone(a.PortDefinitions)
		for i := range a.PortDefinitions {
			a.PortDefinitions[i].Port = ports[i]
		}
		return
	}
	c := *a.Container
	c.PortMappings = slices.Clone(c.PortMappings)
	for i := range c.PortMappings {
		c.PortMappings[i].ServicePort = ports[i]
	}
	a.Container = &c
}

// fixed is the port that an instance must have on its host; 0 for any.
func (a *App) fixed(i int) int {
	switch {
	case a.bridged():
		return a.Container.PortMappings[i].HostPort
	case a.RequirePorts:
		return a.PortDefinitions[i].Port
	}
	return 0
}

const onBridge = "runs on each slave's bridge instead: others reach its declared ports by the app's name, and not its own address"

const podOnBridge = "runs as container/bridge instead: a container that maps a port runs on each slave's bridge, and the others on the host's network"

// networks reads the list of networks. warning says what becomes of the mode ownAddress.
func (o *object) networks(to *[]Network, warning string) (given bool) {
	var out []Network
	if o.objects("networks", func(o *object) {
		n := Network{Mode: ownAddress}
		o.lower("mode", &n.Mode)
		switch n.Mode {
		case Host, Bridged:
		case ownAddress:
			o.reader.warn(o.path, warning)
		default:
			o.add(o.path+"/mode", "is %s, must be host, container/bridge or container", fielderr.Clip(n.Mode))
		}
		o.ignore("name", "labels")
		out = append(out, n)
	}) && len(out) > 0 {
		if len(out) > 1 {
			o.add(o.path+"/networks", "has %d, must have one", len(out))
		}
		*to, given = out, true
	}
	return given
}

// ipAddress reads the old way to ask for an address for each instance, and returns its ports.
func (o *object) ipAddress() (ports []Mapping, given bool) {
	given = o.child("ipAddress", func(o *object) {
		o.reader.warn(o.path, onBridge)
		o.ignore("groups", "labels", "networkName")
		o.child("discovery", func(o *object) {
			o.objects("ports", func(o *object) {
				m := Mapping{Protocol: "tcp"}
				o.integer("number", &m.ContainerPort)
				o.protocol(&m.Protocol)
				o.text("name", &m.Name)
				o.labels("labels", &m.Labels)
				ports = append(ports, m)
			})
		})
	})
	return ports, given
}

// wiring reads where an app's ports stand: its networks, its container, and its portDefinitions.
func (o *object) wiring(a *App) {
	was := a.bridged()
	chosen := o.networks(&a.Networks, onBridge)
	declared, addressed := o.ipAddress()
	if addressed && chosen && a.Networks[0].Mode != ownAddress {
		o.add(o.path+"/ipAddress", "is set, must be absent with other networks")
	}
	docker := ""
	if !o.child("container", func(o *object) { a.Container, docker = o.container() }) && was && a.Networks[0].Mode == Host {
		c := *a.Container
		a.Container, c.PortMappings = &c, nil
	}
	if mode := map[string]string{"HOST": Host, "BRIDGE": Bridged, "USER": ownAddress}[strings.ToUpper(docker)]; docker != "" {
		switch {
		case mode == "":
			o.add(o.path+"/container/docker/network", "is %s, must be HOST, BRIDGE or USER", fielderr.Clip(docker))
		case chosen && a.Networks[0].Mode != mode:
			o.add(o.path+"/container/docker/network", "is %s, must be absent with other networks", fielderr.Clip(docker))
		default:
			a.Networks = []Network{{mode}}
		}
		if mode == ownAddress && !chosen && !addressed {
			o.reader.warn(o.path+"/container/docker/network", onBridge)
		}
	}
	if addressed {
		a.Networks = []Network{{ownAddress}}
	}
	if a.Networks[0].Mode == Host {
		if a.Container != nil && len(a.Container.PortMappings) > 0 {
			o.ignored(o.path+"/container/portMappings", "is not allowed with the network host, whose ports are in portDefinitions")
			c := *a.Container
			a.Container, c.PortMappings = &c, nil
		}
		if was {
			a.PortDefinitions = []Port{{Protocol: "tcp", Name: "default"}}
		}
		o.ports(&a.PortDefinitions)
		return
	}
	if a.Container == nil {
		a.Container = &Container{Type: "MESOS", Volumes: []Volume{}}
	}
	if a.Container.PortMappings == nil || len(a.Container.PortMappings) == 0 && len(declared) > 0 {
		c := *a.Container
		c.PortMappings = []Mapping{{Protocol: "tcp", Name: "default"}}
		if a.Networks[0].Mode == ownAddress {
			c.PortMappings = append([]Mapping{}, declared...)
		}
		a.Container = &c
	}
	a.RequirePorts, a.PortDefinitions = false, nil
	list := "/ports"
	if o.has("portDefinitions") {
		list = "/portDefinitions"
	}
	o.ports(&a.PortDefinitions)
	for i, p := range a.PortDefinitions { // ports, as Marathon shows them to old clients, are those of the service
		if all := a.Served(); p.Name != "" || i >= len(all) || all[i].Port != p.Port {
			o.ignored(o.path+list, "is not allowed with the network "+Bridged+", whose ports are in container.portMappings")
			break
		}
	}
	a.PortDefinitions = nil
}

// mapCheckedPorts maps the ports that Marathon's own health checks name on an app's own address.
// Marathon reaches a slave's bridge only through a port of the host.
func (o *object) mapCheckedPorts(a *App) {
	if a.Networks[0].Mode != ownAddress {
		return
	}
	for i, h := range a.HealthChecks[:min(len(a.HealthChecks), maxList)] {
		if h.BySlave() || h.Port == nil || a.mappingOf(*h.Port) >= 0 {
			continue
		}
		o.reader.warn(fmt.Sprintf("%s/healthChecks/%d/port", o.path, i), "is mapped to a port of the host, so that Marathon can reach it")
		c := *a.Container
		c.PortMappings = append(slices.Clip(c.PortMappings), Mapping{ContainerPort: *h.Port, Protocol: "tcp"})
		a.Container = &c
	}
}

// mappingOf returns the index of the mapping of a container's TCP port, or -1.
func (a *App) mappingOf(port int) int {
	return slices.IndexFunc(a.Container.PortMappings, func(m Mapping) bool { return m.ContainerPort == port && m.Protocol != "udp" })
}

// CheckedPort returns the port of the host at which Marathon runs a health check of an instance with
// these ports.
func (a *App) CheckedPort(h *HealthCheck, ports []int) int {
	if h.Port != nil && a.Networks[0].Mode == ownAddress {
		if n := a.mappingOf(*h.Port); n >= 0 {
			return portOf(&n, nil, ports)
		}
	}
	return portOf(h.PortIndex, h.Port, ports)
}

func (o *object) ports(to *[]Port) {
	var numbers []int
	old := o.integers("ports", &numbers)
	out := []Port{}
	if o.objects("portDefinitions", func(o *object) {
		p := Port{Protocol: "tcp"}
		o.integer("port", &p.Port)
		o.protocol(&p.Protocol)
		o.text("name", &p.Name)
		o.labels("labels", &p.Labels)
		out = append(out, p)
	}) {
		*to = out
		return
	}
	if old {
		for _, n := range numbers {
			out = append(out, Port{Port: n, Protocol: "tcp"})
		}
		*to = out
	}
}

func (o *object) mappings(to *[]Mapping) {
	out := []Mapping{}
	if o.objects("portMappings", func(o *object) {
		m := Mapping{Protocol: "tcp"}
		o.integer("containerPort", &m.ContainerPort)
		o.integer("hostPort", &m.HostPort)
		o.integer("servicePort", &m.ServicePort)
		o.protocol(&m.Protocol)
		o.text("name", &m.Name)
		o.labels("labels", &m.Labels)
		o.texts("networkNames", new([]string)) // there is one network
		out = append(out, m)
	}) {
		*to = out
	}
}

// served checks an app's ports.
func (c *checker) served(a *App) {
	list, number, ports := "/portDefinitions", "/port", a.Served()
	if a.bridged() {
		list, number = "/container/portMappings", "/servicePort"
		taken := map[string]bool{} // of the host
		for i, m := range a.Container.PortMappings {
			path := fmt.Sprintf("%s/%d", list, i)
			c.need(m.HostPort >= 0 && m.HostPort <= math.MaxUint16, path+"/hostPort", "is %d, must be 0 to 65535", m.HostPort)
			c.need(m.ContainerPort >= 0 && m.ContainerPort <= math.MaxUint16, path+"/containerPort", "is %d, must be 0 to 65535", m.ContainerPort)
			for _, protocol := range strings.Split(m.Protocol, ",") {
				port := protocol + strconv.Itoa(m.HostPort)
				c.need(m.HostPort == 0 || !taken[port], path+"/hostPort", "is %d, must not repeat for %s", m.HostPort, fielderr.Clip(protocol))
				taken[port] = true
			}
		}
	}
	c.need(len(ports) <= MaxPorts, list, "has %d, must have at most %d", len(ports), MaxPorts)
	names, numbers := map[string]bool{}, map[int]bool{}
	for i := range ports {
		p, path := &ports[i], fmt.Sprintf("%s/%d", list, i)
		c.need(p.Port >= 0 && p.Port <= math.MaxUint16, path+number, "is %d, must be 0 to 65535", p.Port)
		c.need(p.Port == 0 || !numbers[p.Port], path+number, "is %d, must not repeat", p.Port)
		c.need(p.Name == "" || !names[p.Name], path+"/name", "is %s, must not repeat", fielderr.Clip(p.Name))
		c.need(p.Protocol == "tcp" || p.Protocol == "udp" || p.Protocol == "udp,tcp", path+"/protocol", "is %s, must be tcp, udp or udp,tcp", fielderr.Clip(p.Protocol))
		if p.Name != "" {
			c.need(len(p.Name) <= 63 && !strings.ContainsFunc(p.Name, notOfPort), path+"/name", "is %s, must have at most 63 small letters, digits and dashes", fielderr.Clip(p.Name))
		}
		names[p.Name], numbers[p.Port] = true, true
	}
}

func notOfPort(r rune) bool { return !(r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '-') }

// protocol reads that of a port, in any letter case and order.
func (o *object) protocol(to *string) {
	o.text("protocol", to)
	*to = normalProtocol(*to)
}

func normalProtocol(text string) string {
	if text = strings.ToLower(text); text == "tcp,udp" {
		return "udp,tcp"
	}
	return text
}
