package offercheck

import (
	"fmt"

	"github.com/meros-project/meros/internal/base/servicename"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// ValidateDiscovery checks a task's discovery info. The name must be a valid service name only if
// a port has a VirtualPort or a ServicePort. Otherwise the task runs, and is not published.
func ValidateDiscovery(t *offer.Task) error {
	d := t.Discovery
	if d == nil {
		return nil
	}
	if longest := max(d.MinUptime, d.StopDelay); longest > offer.MaxServiceDelay {
		return fmt.Errorf("discovery: min uptime or stop delay is %v (allowed: at most %v)", longest, offer.MaxServiceDelay)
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
		if _, ok := servicename.Transport(p.Protocol); !ok || p.Number == 0 {
			return fmt.Errorf("discovery: ports[%d] is %d/%.20s (allowed: a number from 1 to 65535, and tcp or udp)", i, p.Number, p.Protocol)
		}
	}
	if !strict {
		return nil
	}
	if len(d.Ports) > offer.MaxServicePorts {
		return fmt.Errorf("discovery: %d ports (allowed: at most %d)", len(d.Ports), offer.MaxServicePorts)
	}
	if err := servicename.Validate(d.Name); err != nil {
		return fmt.Errorf("discovery: %w", err)
	}
	return nil
}

func validatePrivate(t *offer.Task) error {
	if !t.Private() {
		return nil
	}
	d := t.Discovery
	switch ports := t.Resources.Quantities().Get(resource.Ports); {
	case d.Access > offer.AccessTenant:
		return fmt.Errorf("discovery: access is %v (allowed: anyone, cluster, tenant)", d.Access)
	case t.Executor != nil:
		return fmt.Errorf("discovery: access is %v in a task of a custom executor (allowed: in a command or a function)", d.Access)
	case ports > resource.Units(offer.MaxServicePorts):
		return fmt.Errorf("discovery: access is %v with %v ports (allowed: at most %d)", d.Access, ports, offer.MaxServicePorts)
	}
	for i, p := range d.Ports {
		if p.ServicePort != 0 {
			return fmt.Errorf("discovery: ports[%d] has the service port %d (allowed: none, because access is %v)", i, p.ServicePort, d.Access)
		}
	}
	return nil
}
