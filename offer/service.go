package offer

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ServiceDomain is the DNS domain of services: the service "db.shop" is "db.shop.meros".
const ServiceDomain = "meros"

// The defaults and limits of services.
const (
	DefaultMinUptime = 2 * time.Second  // of Discovery.MinUptime
	DefaultStopDelay = 2 * time.Second  // of Discovery.StopDelay
	MaxServiceDelay  = 10 * time.Minute // of both
	MaxServiceName   = 180              // bytes; leaves room for the labels of SRV records
	MaxServicePorts  = 256              // published by one task
)

// ServiceName returns the canonical form of a service's name: lower case, and without the suffix
// ".meros" or ".meros.".
func ServiceName(name string) string {
	name = strings.Map(func(r rune) rune { // ASCII only, as in DNS
		if r >= 'A' && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, name)
	if short, ok := strings.CutSuffix(name, "."+ServiceDomain+"."); ok {
		return short
	}
	return strings.TrimSuffix(name, "."+ServiceDomain)
}

// ValidateServiceName checks that a name consists of DNS labels. Letter case does not matter.
func ValidateServiceName(name string) error {
	short := ServiceName(name)
	if len(short) > MaxServiceName {
		return fmt.Errorf("service name %.60q... has %d bytes (allowed: at most %d)", name, len(short), MaxServiceName)
	}
	for label := range strings.SplitSeq(short, ".") {
		if !validLabel(label) {
			return fmt.Errorf("service name %q: %q is not a valid DNS label (allowed: 1 to 63 letters, digits and inner hyphens)", name, label)
		}
	}
	return nil
}

func validLabel(label string) bool {
	if label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' {
		return false
	}
	return !strings.ContainsFunc(label, func(r rune) bool { return r != '-' && (r < 'a' || r > 'z') && (r < '0' || r > '9') })
}

// ValidateDiscovery checks a task's discovery info. The name must be a valid service name only if
// a port has a VirtualPort or a ServicePort. Otherwise the task runs, and is not published.
func ValidateDiscovery(t *Task) error {
	d := t.Discovery
	if d == nil {
		return nil
	}
	if longest := max(d.MinUptime, d.StopDelay); longest > MaxServiceDelay {
		return fmt.Errorf("discovery: min uptime or stop delay is %v (allowed: at most %v)", longest, MaxServiceDelay)
	}
	if err := validatePrivate(t); err != nil {
		return err
	}
	strict := false
	for i, p := range d.Ports {
		if p.VirtualPort == 0 && p.ServicePort == 0 {
			continue
		}
		strict = true
		if _, ok := p.transport(); !ok || p.Number == 0 {
			return fmt.Errorf("discovery: ports[%d] is %d/%.20s (allowed: a number from 1 to 65535, and tcp or udp)", i, p.Number, p.Protocol)
		}
	}
	if !strict {
		return nil
	}
	if len(d.Ports) > MaxServicePorts {
		return fmt.Errorf("discovery: %d ports (allowed: at most %d)", len(d.Ports), MaxServicePorts)
	}
	if err := ValidateServiceName(d.Name); err != nil {
		return fmt.Errorf("discovery: %w", err)
	}
	return nil
}

// An Endpoint is one available instance of a service.
type Endpoint struct {
	Framework FrameworkID    `json:"framework_id"`
	Task      TaskID         `json:"task_id"`
	Slave     SlaveID        `json:"slave_id"`
	IP        string         `json:"ip"` // of the slave
	Ports     []EndpointPort `json:"ports"`
}

// An EndpointPort is a DiscoveryPort with its defaults applied.
type EndpointPort struct {
	Name        string `json:"name,omitempty"`
	UDP         bool   `json:"udp,omitempty"` // else TCP
	Number      uint16 `json:"number"`        // at the endpoint's IP
	VirtualPort uint16 `json:"virtual_port"`  // at the service's name
	ServicePort uint16 `json:"service_port,omitempty"`
}

// Service returns the canonical name under which the task is published, and its ports. The name is
// empty if the task has no discovery info with a valid service name.
func (t *Task) Service() (name string, ports []EndpointPort) {
	d := t.Discovery
	if d == nil || ValidateServiceName(d.Name) != nil {
		return "", nil
	}
	for _, p := range d.Ports {
		if udp, ok := p.transport(); ok && p.Number != 0 && len(ports) < MaxServicePorts {
			ports = append(ports, EndpointPort{Name: p.Name, UDP: udp, Number: p.Number, VirtualPort: p.virtualPort(udp, t.Ports), ServicePort: p.ServicePort})
		}
	}
	return ServiceName(d.Name), ports
}

// transport reports whether the port is UDP. Mesos frameworks also name protocols on top of TCP.
func (p *DiscoveryPort) transport() (udp, ok bool) {
	switch strings.ToLower(p.Protocol) {
	case "", "tcp", "http", "https", "grpc":
		return false, true
	case "udp":
		return true, true
	}
	return false, false
}

func (p *DiscoveryPort) virtualPort(udp bool, mappings []PortMapping) uint16 {
	if p.VirtualPort != 0 {
		return p.VirtualPort
	}
	for _, l := range p.Labels {
		if l.Key == "VIP_0" {
			if n, err := strconv.ParseUint(l.Value[strings.LastIndexByte(l.Value, ':')+1:], 10, 16); err == nil && n != 0 {
				return uint16(n)
			}
		}
	}
	for _, m := range mappings {
		if m.Host == p.Number && m.UDP == udp {
			return m.Container
		}
	}
	return p.Number
}
