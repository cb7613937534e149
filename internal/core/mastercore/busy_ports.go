package mastercore

import (
	"slices"

	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// withholdPorts takes the ports that a slave reports as busy out of the allocator's total, and puts
// back those that it no longer reports. Outstanding offers stay.
func (c *Core) withholdPorts(s *slave, ports []uint16) {
	if !s.allocated || slices.Equal(ports, s.busyPorts) {
		return
	}
	s.busyPorts = ports
	info := s.info
	info.Resources = withoutPorts(info.Resources, ports)
	c.apply(allocator.SlaveUpdated{Slave: info})
}

func withoutPorts(all resource.Resources, ports []uint16) (rest resource.Resources) {
	if len(ports) == 0 {
		return all
	}
	var busy resource.Ranges
	for _, p := range ports {
		busy = append(busy, resource.Range{Begin: uint64(p), End: uint64(p)})
	}
	busy = busy.Normalize()
	for _, r := range all {
		if r.Name == resource.Ports && r.Type == resource.RangesType {
			if r.Ranges = r.Ranges.Sub(busy); len(r.Ranges) == 0 {
				continue
			}
		}
		rest = append(rest, r)
	}
	return rest
}
