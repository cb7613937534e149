package launchercore

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Reject is the reason why an offer could not be used. The names and their order are Marathon's:
// an offer counts for the first reason that applies.
type Reject uint8

// The reasons.
const (
	RejectRole Reject = iota + 1
	RejectConstraint
	RejectReservation // a reservation, a volume or a port by number is missing
	RejectMaintenance
	RejectCPUs
	RejectMem
	RejectDisk
	RejectGPUs
	RejectPorts
	numRejects
)

var rejectNames = [numRejects]string{RejectRole: "UnfulfilledRole", RejectConstraint: "UnfulfilledConstraint", RejectReservation: "NoCorrespondingReservationFound",
	RejectMaintenance: "AgentMaintenance", RejectCPUs: "InsufficientCpus", RejectMem: "InsufficientMemory", RejectDisk: "InsufficientDisk",
	RejectGPUs: "InsufficientGpus", RejectPorts: "InsufficientPorts"}

// String returns Marathon's name of the reason.
func (r Reject) String() string {
	if r == 0 || r >= numRejects {
		return fmt.Sprintf("reject %d", uint8(r))
	}
	return rejectNames[r]
}

// A Rejected counts the offers that were rejected for one reason.
type Rejected struct {
	Reason Reject
	// Offers counts the offers that passed all earlier checks. Declined counts those that failed
	// this one.
	Offers, Declined int
}

// Considered has statistics of the offers that were matched with a set's waiting tasks.
type Considered struct {
	// Offers and Unused count the available and the unusable offers, summed over all matching runs.
	Offers, Unused int
	// LastUnused and LastUsed are when an offer was last rejected and last used; zero means never.
	LastUnused, LastUsed time.Time
	// Last has every reason in order, for the latest sample. A sample has about 1,000 offers at
	// most, and is taken every few seconds.
	Last []Rejected
	// Since is the sum of the samples since a task of the set was launched.
	Since []Rejected
	// Examples are the first few rejected offers of the latest sample.
	Examples []Unused
}

// An Unused is an offer, or several of one slave in one role, that a set had no use for.
type Unused struct {
	Offer      offer.OfferID
	Slave      offer.SlaveID
	Hostname   string
	Resources  resource.Resources
	Attributes []offer.Attribute
	Why        Reject
	At         time.Time
}
