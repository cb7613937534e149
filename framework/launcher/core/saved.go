package core

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// Progress is what a later process needs to know of a task's attempts. Store it as it is.
type Progress struct {
	Attempts, Failures, Losses int `json:",omitempty"`
	// Delay is the last retry delay, which the next failure lengthens. It ends at NotBefore.
	Delay     time.Duration `json:",omitempty"`
	NotBefore time.Time     `json:",omitzero"`
	// Envelope has a function's checkpoint and its sleeps so far. With Asleep, the last ends at NotBefore.
	Envelope string `json:",omitempty"`
	Asleep   bool   `json:",omitempty"`
	// Home is the slave of the task's volumes. HomeUnconfirmed means that the launch which was to
	// create them may not have arrived.
	Home            offer.SlaveID `json:",omitempty"`
	HomeUnconfirmed bool          `json:",omitempty"`
	// MemoryRetries is as in Outcome.
	MemoryRetries int `json:",omitempty"`
	// Replaced is the unreachable attempt of an endless task that would resume if it returned.
	Replaced *Placed `json:",omitempty"`
}

// Saved is a Task, or else a Group, with the outcomes that a program has persisted for it.
type Saved struct {
	Task  *Task
	Group *Group
	// Progress is that of the last outcome; zero if there was none.
	Progress Progress
	// At has the place of each member if the last outcome was Launching, Changed or Returned.
	At []Placed
	// Statuses has the last status of each member of that attempt, with TASK_STAGING before the first.
	Statuses []offer.Status
	// KeepHome has a Task go on waiting for its volumes when their slave is marked gone, until the
	// program kills it. Otherwise its next attempt gets empty ones.
	KeepHome bool
}
