package allocator

import (
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An Allocator decides which resources are offered to which framework. It is deterministic and has
// no clock: the same events and runs, at the same times, give the same allotments. It is not safe
// for concurrent use.
type Allocator interface {
	// Apply updates the allocator with an event. Events about unknown slaves and frameworks are
	// ignored, except those that add them. An event that Validate refuses changes nothing.
	Apply(now time.Time, ev Event) error
	// Validate returns the error that Apply would return now, and changes nothing. It names the field, the value and what is allowed.
	Validate(ev Event) error
	// Run appends the resources to offer now to out, and counts them as allocated from then on. It
	// examines only what has changed since the last run, so an idle run costs nothing. A run may
	// leave work for the next; see Deadline.
	Run(now time.Time, out []Allotment) []Allotment
	// Deadline reports when Run or Inverse should next be called: a time not after now while work is
	// pending, the expiry of the next filter, or the zero time.
	Deadline() time.Time
	// Inverse appends to out the inverse offers that planned maintenance calls for; see
	// SlaveUnavailable.
	Inverse(now time.Time, out []Inverse) []Inverse
}

// An Allotment is one future offer: whole resources of one slave for one framework in one role.
type Allotment struct {
	Framework offer.FrameworkID
	Role      string
	Slave     offer.SlaveID
	Resources resource.Resources
}

// An Inverse is a future inverse offer: a framework holds resources on a slave with planned
// maintenance.
type Inverse struct {
	Framework      offer.FrameworkID
	Slave          offer.SlaveID
	Unavailability offer.Unavailability
}

// An Event is one of the plain structs below.
type Event interface{ event() }

// SlaveAdded adds or re-adds a slave. Used is what its tasks, executors and volumes already use.
type SlaveAdded struct {
	Slave    offer.Slave // Resources is the total
	Used     []Allotment // Slave fields are ignored
	Inactive bool
}

// SlaveUpdated replaces a slave's total, attributes and domain.
type SlaveUpdated struct{ Slave offer.Slave }

// SlaveActive says whether a slave's resources are offered.
type SlaveActive struct {
	Slave  offer.SlaveID
	Active bool
}

// SlaveRemoved removes a slave and all allocations on it.
type SlaveRemoved struct{ Slave offer.SlaveID }

// FrameworkAdded adds a framework. Suppressed roles start without offers.
type FrameworkAdded struct {
	Framework  offer.Framework
	Suppressed []string
	Inactive   bool
}

// FrameworkUpdated replaces a framework's roles, capabilities, minimum allocatable and suppressed roles.
type FrameworkUpdated struct {
	Framework  offer.Framework
	Suppressed []string
}

// FrameworkActive says whether a framework receives offers. Deactivation clears its filters.
type FrameworkActive struct {
	Framework offer.FrameworkID
	Active    bool
}

// FrameworkRemoved removes a framework. Its resources, such as those of tasks that are still being
// killed, stay allocated until they are recovered.
type FrameworkRemoved struct{ Framework offer.FrameworkID }

// Used reports resources that a framework holds but that this allocator did not allot, such as those
// of a task on a re-registering slave.
type Used struct{ Allotment }

// Recovered returns allotted or used resources to the pool. A positive Refuse sets a filter: until
// now+Refuse, no subset of the resources is allotted to the same framework in the same role on the
// same slave. An allotment that is larger in any way passes the filter.
type Recovered struct {
	Allotment
	Refuse time.Duration
}

// Converted replaces From by To in a slave's total and in one framework's allocation there, after a
// reservation or a volume was created or removed. An empty Framework converts unallocated resources
// (an operator's operation).
type Converted struct {
	Framework offer.FrameworkID
	Role      string
	Slave     offer.SlaveID
	From, To  resource.Resources
}

// Answered reports that an allotment's offer was accepted, declined or rescinded. Send exactly one
// for each allotment that Run returned. Removing the slave or the framework counts as answering its
// offers.
type Answered struct {
	Framework offer.FrameworkID
	Role      string
	Slave     offer.SlaveID
}

// SlaveUnavailable sets a slave's maintenance window; nil clears it. It does not stop offers. Each
// framework with resources there gets one inverse offer (see Inverse), and another when the window
// changes or its refusal expires.
type SlaveUnavailable struct {
	Slave          offer.SlaveID
	Unavailability *offer.Unavailability
}

// InverseAnswered is a framework's answer to an inverse offer. It gets no new one until Refuse has
// passed, whatever the answer was.
type InverseAnswered struct {
	Framework offer.FrameworkID
	Slave     offer.SlaveID
	Accepted  bool
	Refuse    time.Duration
}

// Whitelist names the hosts whose slaves are offered. All, the initial state, removes the
// restriction. An unlisted slave is treated as inactive.
type Whitelist struct {
	All   bool
	Hosts []string
}

// Suppressed stops allotments for the roles of a framework; none named means all.
type Suppressed struct {
	Framework offer.FrameworkID
	Roles     []string
}

// Revived ends suppression and clears filters for the roles of a framework; none named means all.
type Revived struct {
	Framework offer.FrameworkID
	Roles     []string
}

// Requested replaces a framework's resource requests in a role (the scheduler API's Request call).
// While it has needs, it gets only allotments that contain one of them, and slaves that can meet one
// are served first. An empty list removes the hint.
type Requested struct {
	Framework offer.FrameworkID
	Role      string
	Needs     []resource.Quantities
}

// RoleSet sets a role's weight and quota. Weight is in thousandths; zero means the default of 1000.
// Force sets the quota even if the cluster is too small for the guarantees, it conflicts with a
// parent or child role, or the role already consumes more than the limit.
type RoleSet struct {
	Role      string
	Weight    resource.Scalar // in thousandths; see resource.Units
	Guarantee resource.Quantities
	Limit     resource.Quantities
	Force     bool
	// Lend lets other roles use the idle part of the guarantee, because the role can preempt them.
	// Only demands preempt, so nothing is lent while a framework in the role takes plain offers.
	Lend bool
}

func (SlaveAdded) event()       {}
func (SlaveUpdated) event()     {}
func (SlaveActive) event()      {}
func (SlaveRemoved) event()     {}
func (FrameworkAdded) event()   {}
func (FrameworkUpdated) event() {}
func (FrameworkActive) event()  {}
func (FrameworkRemoved) event() {}
func (Used) event()             {}
func (Recovered) event()        {}
func (Converted) event()        {}
func (Answered) event()         {}
func (SlaveUnavailable) event() {}
func (InverseAnswered) event()  {}
func (Whitelist) event()        {}
func (Suppressed) event()       {}
func (Revived) event()          {}
func (Requested) event()        {}
func (RoleSet) event()          {}
