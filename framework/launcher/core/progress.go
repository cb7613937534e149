package core

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// Progress is what a later process needs to know of a task's attempts. A controller stores it.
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
