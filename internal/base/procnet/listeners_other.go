//go:build !linux

package procnet

// Listeners returns none on this system.
func Listeners() []Listener { return nil }
