package framework

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// A DemandReceiver is a Scheduler that wants to know why its demands wait. The master reports a
// demand when its explanation changes. A demand in state offer.DemandRefused no longer exists.
type DemandReceiver interface {
	DemandStatuses(ctx context.Context, s *Session, statuses []offer.DemandStatus)
}

// SupportsDemands reports whether the master of the latest subscription plans for demands. It is
// false before the first call of Scheduler.Subscribed, and with an allocator that has no planner. A
// scheduler must then use plain offers.
func (s *Session) SupportsDemands() bool { return s.supportsDemands.Load() }

// Declare tells the master what the framework is waiting for; see offer.Demand. Declaring an ID
// again replaces the demand and keeps its place in the queue. If one demand is invalid, none is
// declared.
//
// Grants arrive in Scheduler.Offers, with Offer.Demand set, also while the role is suppressed.
// Accepting a grant takes its units off the demand. Declining it keeps that slave from the demand
// for the time given by Refuse. If a launch on a grant is dropped, declare its units again under
// the same ID, or withdraw that ID: a grant that was already rescinded takes nothing off its demand.
//
// The session sends the remaining demands, with their age, to each new leader that supports them.
func (s *Session) Declare(demands ...offer.Demand) error {
	seen := make(map[offer.DemandID]bool, len(demands))
	for i := range demands {
		d := &demands[i]
		if r := offercheck.ValidateDemand(d); r != nil {
			return s.invalid(offer.Refuse(r.Reason, fmt.Sprintf("declare: demands[%d].%s", i, r.Message)))
		}
		if seen[d.ID] {
			return s.invalid(offer.Refuse(offer.ReasonDuplicateID, fmt.Sprintf("declare: demands[%d].ID %q is named twice", i, d.ID)))
		}
		seen[d.ID] = true
	}
	if len(demands) == 0 {
		return nil
	}
	return s.call(&message.Demands{Declare: plain.Clone(demands)})
}

// Withdraw ends demands. Unknown IDs are ignored. Grants that were already made stay valid, and
// must be accepted or declined like any offer.
func (s *Session) Withdraw(ids ...offer.DemandID) error {
	for i, id := range ids {
		if err := validateID(fmt.Sprintf("withdraw: ids[%d]", i), string(id)); err != nil {
			return s.invalid(err)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return s.call(&message.Demands{Withdraw: plain.Clone(ids)})
}

// SetBudget changes the disruption budget of the tasks that were launched with b.Name in their
// Task.Budget. The session sends it again after a failover. A MinRunning of zero lifts the budget.
func (s *Session) SetBudget(b offer.Budget) error {
	if b.Name == "" {
		return s.invalid(offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("set budget: name is empty (allowed: 1 to %d bytes)", offer.MaxText)))
	}
	if err := b.Validate(); err != nil {
		return s.invalid(offer.Refuse(offer.ReasonInvalidField, "set budget: "+err.Error()))
	}
	return s.call(&message.Demands{Budgets: []offer.Budget{b}})
}

// WatchDemands sends demand statuses to r as well as to the Scheduler. It is for a component that
// declares demands on a scheduler's behalf, such as a launcher. A later call replaces r.
func (s *Session) WatchDemands(r DemandReceiver) { s.demandWatcher.Store(&r) }

func (s *Session) deliverDemandStatuses(ctx context.Context, statuses []offer.DemandStatus) {
	if r := s.demandWatcher.Load(); r != nil && *r != nil {
		(*r).DemandStatuses(ctx, s, plain.Clone(statuses))
	}
	if r, ok := s.scheduler.(DemandReceiver); ok {
		r.DemandStatuses(ctx, s, statuses)
	}
}
