//go:build !linux

package vm

// Main does nothing where there are no guests.
func Main() {}
