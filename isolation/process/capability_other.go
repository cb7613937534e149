//go:build !linux

package process

// missingCapabilities returns none: only Linux divides the privileges of root.
func missingCapabilities(...string) []string { return nil }
