// Package hidden lets a public type carry a value that only this module can reach.
package hidden

// A Handle is embedded in a public type, which thereby exports nothing more. It hides the type of its
// value too, or every user's package would compile that type.
type Handle struct{ held any }

// Hold returns a Handle for Of.
func Hold(value any) Handle { return Handle{value} }

func (h Handle) value() any { return h.held }

// A Holder is a type that embeds a Handle.
type Holder interface{ value() any }

// Of returns the value that a Holder carries.
func Of(h Holder) any { return h.value() }
