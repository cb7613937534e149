package core

import (
	"slices"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func lacksHostPort(m offer.PortMapping) bool { return m.Host == 0 }

// Mappings returns a task's port mappings as they are at this place: those with a Host of 0 have the
// Ports, in order.
func (p Placed) Mappings(mappings []offer.PortMapping) []offer.PortMapping {
	out := slices.Clone(mappings)
	free := p.Ports
	for i := range out {
		if lacksHostPort(out[i]) && len(free) > 0 {
			out[i].Host = uint16(free[0])
			free = free[1:]
		}
	}
	return out
}

// validateMappings checks a task's port mappings as they will be once it has so many more ports.
func validateMappings(t *offer.Task, ports int) error {
	if ports <= 0 || len(t.Ports) > offer.MaxPortMappings || !slices.ContainsFunc(t.Ports, lacksHostPort) {
		return offer.ValidatePorts(t)
	}
	var sample Placed
	own := slices.Clone(t.Resources.Ports())
	for port := uint64(1); len(sample.Ports) < min(ports, len(t.Ports)); port++ {
		if !slices.ContainsFunc(t.Ports, func(m offer.PortMapping) bool { return uint64(m.Host) == port }) {
			sample.Ports = append(sample.Ports, port)
			own = append(own, resource.Range{Begin: port, End: port})
		}
	}
	return offer.ValidatePorts(&offer.Task{
		Network:   t.Network,
		Ports:     sample.Mappings(t.Ports),
		Resources: resource.Resources{resource.NewRanges(resource.Ports, own.Normalize()...)},
	})
}
