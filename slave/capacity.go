package slave

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// sizing fits the detected resources into the limits that enclose the tasks, such as a container's.
type sizing struct {
	detected []string // the resources whose amounts were not given
	limits   cgrouptree.Capacity
}

// newSizing takes the configuration before its resources are detected.
func newSizing(c Config) sizing {
	z := sizing{detected: c.detectedNames()}
	switch {
	case c.Runner != nil, slices.ContainsFunc(c.Isolation, isCgroupIsolator):
		// The program decides where tasks run.
	case c.Isolation != nil, len(c.Isolators) > 0 && !slices.Contains(c.Isolators, "cgroup"):
		z.limits = cgrouptree.TaskCapacity(nil)
	default:
		z.limits = cgrouptree.TaskCapacity((*cgrouptree.Config)(&c.Cgroup))
	}
	return z
}

// allowed returns how much of a resource a new slave offers at most.
func (z sizing) allowed(name string) resource.Scalar {
	switch {
	case name == resource.CPUs && z.limits.CPUs > 0:
		// Many tasks ask for one cpu, and would never start on less.
		return resource.Scalar(max(z.limits.CPUs, 1) * float64(resource.Units(1)))
	case name == resource.Mem && z.limits.Memory > 0:
		return lessReserve(z.limits.Memory, memoryReserve)
	}
	return resource.MaxScalar
}

// fit lowers the machine's detected amounts to the limits, but not below the registered ones: a
// slave that shrinks refuses to start if its tasks or reservations no longer fit. The problem is
// nil unless the result exceeds the limits.
func (z sizing) fit(machine, registered resource.Resources) (resource.Resources, *offer.Problem) {
	fitted := slices.Clone(machine)
	var kept, allowed resource.Resources
	for i := range fitted {
		r := &fitted[i]
		most := z.allowed(r.Name)
		if !slices.Contains(z.detected, r.Name) || r.Scalar <= most {
			continue
		}
		r.Scalar = min(r.Scalar, max(most, registered.Scalar(r.Name)))
		if r.Scalar > most {
			kept = append(kept, *r)
			allowed = append(allowed, resource.NewScalar(r.Name, most))
		}
	}
	if len(kept) == 0 {
		return fitted, nil
	}
	return fitted, &offer.Problem{Code: "slave-oversized",
		Message: fmt.Sprintf("offers %s as before, but its cgroup limits leave room for %s", kept, allowed),
		Advice:  fmt.Sprintf("Raise the limits, or drain it and start it with --resources '%s' (Config.Resources).", allowed)}
}

// usableMemory returns the bytes that the tasks share with the slave. The limit does not count for
// a slave that offers more, whose running tasks might be killed by a lower total.
func (z sizing) usableMemory(machine uint64, offered resource.Scalar) uint64 {
	if z.limits.Memory == 0 || offered > z.allowed(resource.Mem) {
		return machine
	}
	return min(machine, z.limits.Memory)
}

// resized reports whether a slave offers other amounts of cpus or memory than its journal says.
func resized(registered, offered resource.Resources) bool {
	same := registered.CPUs() == offered.CPUs() && registered.Mem() == offered.Mem()
	return !registered.Empty() && !same
}

// journaledTotal returns the slave's resources according to its journal; none for a new slave.
func journaledTotal(records []slavecore.Record) (total resource.Resources) {
	for _, r := range records {
		switch r := r.(type) {
		case *slavecore.Registered:
			total = r.Slave.Resources
		case *slavecore.Resources:
			total = r.Total
		}
	}
	return total
}
