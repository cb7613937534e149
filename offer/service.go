package offer

import (
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/servicename"
)

// ServiceDomain is the DNS domain of services: the service "db.shop" is "db.shop.meros".
const ServiceDomain = servicename.Domain

// The defaults and limits of services.
const (
	DefaultMinUptime = 2 * time.Second  // of Discovery.MinUptime
	DefaultStopDelay = 2 * time.Second  // of Discovery.StopDelay
	MaxServiceDelay  = 10 * time.Minute // of both
	MaxServiceName   = 180              // bytes
	MaxServicePorts  = 256              // published by one task
)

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
	if d == nil || servicename.Validate(d.Name) != nil {
		return "", nil
	}
	for _, p := range d.Ports {
		if udp, ok := servicename.Transport(p.Protocol); ok && p.Number != 0 && len(ports) < MaxServicePorts {
			ports = append(ports, EndpointPort{Name: p.Name, UDP: udp, Number: p.Number, VirtualPort: p.virtualPort(udp, t.Ports), ServicePort: p.ServicePort})
		}
	}
	return servicename.Canonical(d.Name), ports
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

// MaxServiceName is a literal for go doc. This compiles only while it equals its source.
const _ = uint(MaxServiceName-servicename.MaxLen) + uint(servicename.MaxLen-MaxServiceName)
