package offer

import "github.com/meros-project/meros/offer/resource"

// A ListedSlave is a slave as a framework sees it without an offer.
type ListedSlave struct {
	ID         SlaveID
	Hostname   string
	Attributes []Attribute
	Domain     Domain
	// Resources are its totals, whether they are free or not.
	Resources resource.Quantities
	// Unreachable is set once the master has marked it so. A slave that is gone is not listed.
	Unreachable bool
	// Draining means that an operator has drained or deactivated it, so that it takes no new tasks.
	Draining bool
}
