package offer

import (
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

// AsLoan returns r with its cpus and mem marked as revocable. These are the resources of a task that
// is launched on borrowed room; see Demand.Borrow. Disk is never borrowed, and stays as it is.
func AsLoan(r resource.Resources) resource.Resources {
	out := slices.Clone(r)
	for i := range out {
		if name := out[i].Name; name == resource.CPUs || name == resource.Mem {
			out[i].Revocable = true
		}
	}
	return out
}
