//go:build !linux

package procfs

// AsOwner calls read.
func AsOwner(_ int, read func()) { read() }
