package spec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/servicename"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// ServesClients reports whether the app declares a port of its own, or has a check of its default
// port. Every app has that port, whether it listens on it or not.
func (a *App) ServesClients() bool {
	if a.Pod != nil {
		return slices.ContainsFunc(a.declaredPorts(), func(port int) bool { return port != 0 })
	}
	served := a.Served()
	return len(served) > 1 || len(served) == 1 && (served[0].Name != "default" || len(a.HealthChecks)+len(a.ReadinessChecks) > 0)
}

// ServicePorts returns the service port of each port of an app, or of each endpoint of a pod.
// A private one has none.
func (a *App) ServicePorts() []int {
	if a.Access.Private() {
		return nil
	}
	return a.declaredPorts()
}

func (a *App) declaredPorts() (out []int) {
	if a.Pod != nil {
		for _, part := range a.Pod.parts {
			out = append(out, part.endpointPorts...)
		}
	}
	for _, p := range a.Served() {
		out = append(out, p.Port)
	}
	return out
}

// ServicePortPath returns where the definition has the ith of ServicePorts, as a JSON pointer.
func (a *App) ServicePortPath(i int) string {
	if a.Pod != nil {
		for n, part := range a.Pod.parts {
			if i < len(part.endpointPorts) {
				return fmt.Sprintf("/containers/%d/endpoints/%d/servicePort", n, i)
			}
			i -= len(part.endpointPorts)
		}
	}
	if a.PortDefinitions == nil {
		return fmt.Sprintf("/container/portMappings/%d/servicePort", i)
	}
	return fmt.Sprintf("/portDefinitions/%d/port", i)
}

// discovery describes an instance that has these ports of its host. Marathon decides when it is
// available, because only Marathon knows its readiness and some of its health checks.
func (a *App) discovery(ports []int) *offer.Discovery {
	out := &offer.Discovery{Name: appid.Reversed(a.ID), AwaitReady: true, Access: a.Access}
	if a.ServesClients() { // also without built-in discovery, for proxies that poll
		out.StopDelay = offer.DefaultStopDelay
	}
	published := servicename.Validate(out.Name) == nil && 2*len(ports) <= offer.MaxServicePorts
	for i, p := range a.Served()[:len(ports)] {
		for protocol := range strings.SplitSeq(p.Protocol, ",") {
			port := offer.DiscoveryPort{Number: uint16(ports[i]), Name: p.Name, Protocol: protocol}
			for _, k := range sortedKeys(p.Labels) {
				port.Labels = append(port.Labels, resource.Label{Key: k, Value: p.Labels[k]})
			}
			if published {
				port.VirtualPort, port.ServicePort = a.servicePorts(i, p)
			}
			out.Ports = append(out.Ports, port)
		}
	}
	return out
}

// servicePorts returns the ports that clients use for the ith port: with the app's name, and on
// every slave. Zero leaves the first to the cluster's rule, and is none for the second.
func (a *App) servicePorts(i int, p Port) (virtual, service uint16) {
	if a.endpointPorts != nil && a.endpointPorts[i] != 0 {
		p.Port = a.endpointPorts[i]
	}
	virtual, service = uint16(p.Port), uint16(p.Port)
	if a.bridged() && a.Container.PortMappings[i].ContainerPort != 0 {
		virtual = uint16(a.Container.PortMappings[i].ContainerPort)
	}
	if p.Labels["VIP_0"] != "" {
		virtual = 0
	}
	listensThere := a.fixed(i) == p.Port
	if a.Access.Private() || a.Unpublished || listensThere {
		service = 0
	}
	return virtual, service
}
