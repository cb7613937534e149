package pool

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// A Status describes a pool and its machines.
type Status struct {
	Pool Pool `json:"pool"`
	// Deleting is true while a deleted pool drains its machines.
	Deleting bool `json:"deleting,omitempty"`
	// Paused is true after three machines in a row have not registered. Setting the pool ends it.
	Paused bool `json:"paused,omitempty"`
	// Message says why the pool adds no machine at present, or how its provider fails.
	Message  string          `json:"message,omitempty"`
	Types    []TypeStatus    `json:"types"`
	Machines []MachineStatus `json:"machines"` // oldest first
	// CostPerHour is the sum of the prices of the present machines.
	CostPerHour float64 `json:"cost_per_hour"`
	// Hours and Cost count all machines since the pool was made, each from its request.
	Hours float64 `json:"hours"`
	Cost  float64 `json:"cost"`
}

// A TypeStatus is what a pool has learnt about a type.
type TypeStatus struct {
	Name string `json:"name"`
	// Resources are what a machine has for work: as learnt from slaves, or else as declared.
	Resources string `json:"resources"`
	Learnt    bool   `json:"learnt,omitempty"`
	// AvoidedUntil and AvoidedBecause are set after the provider could not make a machine of the type.
	AvoidedUntil   time.Time `json:"avoided_until,omitzero"`
	AvoidedBecause string    `json:"avoided_because,omitempty"`
}

// A State is where a machine stands.
type State string

// The states of a machine.
const (
	Creating    State = "creating"    // its key is stored, and the provider has not confirmed it
	Booting     State = "booting"     // its slave has not registered
	Busy        State = "busy"        // it runs tasks
	Idle        State = "idle"        // it runs none, apart from those that run on every slave
	Unreachable State = "unreachable" // its slave is not connected
	Removing    State = "removing"    // it takes no new work, and is about to be deleted
	Deleting    State = "deleting"    // the provider has not confirmed its end
	// Unclaimed is a machine with the pool's tags that has no record and no slave, as after a restore.
	// It counts against the pool's limits, and is never deleted.
	Unclaimed State = "unclaimed"
)

// A MachineStatus describes one machine of a pool.
type MachineStatus struct {
	Key     string        `json:"key"`
	ID      string        `json:"id,omitempty"` // the provider's
	Type    string        `json:"type"`
	State   State         `json:"state"`
	Slave   offer.SlaveID `json:"slave,omitempty"`
	Created time.Time     `json:"created"`
	Hours   float64       `json:"hours"`
	Cost    float64       `json:"cost"`
	// Added says why it was added, and Kept why it is still there or why it is being removed.
	Added string `json:"added"`
	Kept  string `json:"kept"`
}

// A Plan says what a pool would do for the present queue.
type Plan struct {
	Add []Addition `json:"add"`
	// Remove has the keys of the machines that have been idle for long enough.
	Remove []string `json:"remove"`
	// Surplus has the keys of the other machines beyond the pool's limits. They would take no new
	// work, and leave when their tasks have ended.
	Surplus []string `json:"surplus,omitempty"`
	// CostPerHour is what the pool would then cost.
	CostPerHour float64 `json:"cost_per_hour"`
	// Unserved says in sentences which demands in the pool's roles would still wait, and why; at most 100.
	Unserved []string `json:"unserved"`
}

// An Addition is some machines of one type that are added for one reason.
type Addition struct {
	Type   string `json:"type"`
	Count  int    `json:"count"`
	Reason string `json:"reason"`
}

// A Removal says what becomes of the machines of a pool that is deleted.
type Removal string

// The removals.
const (
	// IfEmpty refuses to delete a pool that has machines.
	IfEmpty Removal = ""
	// Drain drains the machines, which kills their tasks, and deletes them. The pool is listed until
	// the last has gone. A machine with a persistent volume stays until the volume is destroyed.
	Drain Removal = "drain"
	// Abandon forgets the pool at once and leaves its machines running, as for a provider that no
	// longer works.
	Abandon Removal = "abandon"
)
