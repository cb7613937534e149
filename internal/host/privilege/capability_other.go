//go:build !linux

package privilege

// MissingCapabilities returns none: only Linux divides the privileges of root.
// MissingCapabilities returns none: only Linux has capabilities.
func MissingCapabilities(...string) []string { return nil }
