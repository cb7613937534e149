package message

import "github.com/meros-project/meros/offer"

// Demands changes what a framework waits for; see offer.Demand. Withdraw is applied first. Keep one
// message under offer.MaxGroupBytes, as offercheck.SizeOfDemand counts.
type Demands struct {
	Declare  []offer.Demand
	Withdraw []offer.DemandID // unknown ones are ignored; grants stay valid until they are answered
	// Budgets override what the tasks of each name were launched with, until the next failover.
	Budgets []offer.Budget
}

// DemandStatuses explains demands. Only a framework that has declared one gets it.
type DemandStatuses struct{ Statuses []offer.DemandStatus }

func (*Demands) Kind() Kind        { return KindDemands }
func (*DemandStatuses) Kind() Kind { return KindDemandStatuses }
