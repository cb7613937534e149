// Package hidden lets a public type offer calls that only this module can make. The type embeds a
// Slot, and an internal package declares the calls and a function Of that returns them. Those packages
// are sessioncalls, launcherdriver, executorhost and the controller's seam.
package hidden

// A Slot is embedded under an unexported alias, so that its owner exports nothing more. It is not
// generic, or every user's package would compile the type of its value.
type Slot struct{ value any }

func (s *Slot) slot() *Slot { return s }

// An Owner is a type that embeds a Slot.
type Owner interface{ slot() *Slot }

// Set fills the slot of a new owner.
func Set(o Owner, value any) { o.slot().value = value }

// Get returns the value in an owner's slot, or nil.
func Get(o Owner) any { return o.slot().value }
