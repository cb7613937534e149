package core

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

// A Kind is the type of an Outcome.
type Kind uint8

// The kinds of outcomes.
const (
	// Launching precedes the launch of each attempt. Placed says where it will run.
	Launching Kind = iota + 1
	// Changed carries a Status that does not end the attempt. In a group it also reports a member
	// that has ended, or was unreachable for too long, while others still run; Retrying or Ended
	// follows for all members after the last one.
	Changed
	// Retrying means that the attempt has ended with Status and that another follows, not before
	// Again.
	Retrying
	// Replacing says that the attempt was unreachable for too long and that another one follows.
	// The old one is killed if it comes back. It also ends the replacement of an endless task whose
	// earlier attempt has Returned.
	Replacing
	// Returned means that an unreachable attempt came back before its replacement was launched, or for
	// an endless task before that was ready, and continues.
	Returned
	// Ended is the last outcome of a task. Status says how it ended.
	Ended
	// Stranger carries the Status of an unknown task, or of an attempt that was replaced.
	Stranger
	// Wiped means that a task's volumes are destroyed and its reservations released. Only
	// Placed.Slave is set.
	Wiped
	// Kept means that volumes which were to be wiped only if empty have data, and stay. Only Marathon
	// asks for that. Only Placed.Slave is set.
	Kept
)

// String returns the kind in a word.
func (k Kind) String() string {
	names := [...]string{Launching: "launching", Changed: "changed", Retrying: "retrying", Replacing: "replacing", Returned: "returned", Ended: "ended",
		Stranger: "stranger", Wiped: "wiped", Kept: "kept"}
	if k >= Launching && k <= Kept {
		return names[k]
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// An Outcome reports an event in the life of a task.
type Outcome struct {
	Kind Kind
	// Task is the ID that was submitted, Group that of its group if it has one.
	Task  offer.TaskID
	Group string
	// Placed is the attempt in question; zero if there was none.
	Placed Placed
	// Status is the cluster's report. For a task that was killed while it waited, only State
	// (TASK_KILLED) is set.
	Status offer.Status
	// Again is the earliest start of the next attempt, for Retrying.
	Again time.Time
	// Why adds an explanation that Status lacks. With Launching it is set only if the task's volumes
	// could not be given their new sizes.
	Why string
	// Failures and Losses count the attempts that have failed or were lost so far, as Retry does.
	Failures, Losses int
	// Progress is set only for a controller's tasks, and not for Stranger and Wiped.
	Progress *Progress `json:",omitempty"`
	// MemoryRetries counts the retries with more memory so far; see Retry.MaxMemory.
	MemoryRetries int `json:",omitempty"`
	// Build is the offer.Offer.Build of the attempt's slave, for an endless function, or a call of a
	// launcher with a store. It is empty if another instance has launched the attempt.
	Build string `json:",omitempty"`
}

// A Placed says where an attempt was launched. Pass it to Adopt after a restart. Only Task is
// required there: the slave is then learned from the master, but constraints do not count the task.
type Placed struct {
	Task       offer.TaskID // of the attempt
	Attempt    int          // counted from 1
	Slave      offer.SlaveID
	Hostname   string
	Address    string `json:",omitempty"` // of the slave, as in offer.Slave; may be empty
	Attributes []offer.Attribute
	Domain     offer.Domain
	Ports      []uint64 // those asked for by count, ascending
	Launched   time.Time

	// Slot is the task in which a warm call runs, if it shares one with other calls. Masters and slaves
	// then know only that ID. Turn counts the calls of the slot from 1.
	Slot offer.TaskID `json:",omitzero"`
	Turn int          `json:",omitzero"`
}

// Mappings returns a task's port mappings as they are at this place: those with a Host of 0 have the
// Ports, in order.
func (p Placed) Mappings(mappings []offer.PortMapping) []offer.PortMapping {
	out := slices.Clone(mappings)
	free := p.Ports
	for i := range out {
		if out[i].Host == 0 && len(free) > 0 {
			out[i].Host = uint16(free[0])
			free = free[1:]
		}
	}
	return out
}
