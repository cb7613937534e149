package launchercore

import (
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func lacksHostPort(m offer.PortMapping) bool { return m.Host == 0 }

func lacksNumber(p offer.DiscoveryPort) bool { return p.Number == 0 }

// addSamplePorts completes a copy of a task that asks for ports by count, so that it can be validated.
// Its mappings get them at the launch, and its discovery info can get them from Config.Prepare.
func addSamplePorts(t *offer.Task, ports int) {
	if d := t.Discovery; d != nil && slices.ContainsFunc(d.Ports, lacksNumber) {
		t.Discovery = new(*d)
		t.Discovery.Ports = slices.Clone(d.Ports)
		for i, p := range d.Ports {
			t.Discovery.Ports[i].Number = max(p.Number, 1)
		}
	}
	if len(t.Ports) > offer.MaxPortMappings || !slices.ContainsFunc(t.Ports, lacksHostPort) {
		return
	}
	if t.Resources.Empty() || t.Resources.Validate(resource.Limits{}) != nil {
		return // adding ports would hide the fault
	}
	var sample core.Placed
	var ranges resource.Ranges
	own := t.Resources.Ports()
	for port := uint64(1); len(sample.Ports) < min(ports, len(t.Ports)); port++ {
		if !slices.ContainsFunc(t.Ports, func(m offer.PortMapping) bool { return uint64(m.Host) == port }) {
			sample.Ports = append(sample.Ports, port)
			if !own.Has(port) {
				ranges = append(ranges, resource.Range{Begin: port, End: port})
			}
		}
	}
	t.Ports = sample.Mappings(t.Ports)
	if len(ranges) > 0 {
		t.Resources = t.Resources.Add(resource.Resources{resource.NewRanges(resource.Ports, ranges.Normalize()...)})
	}
}
