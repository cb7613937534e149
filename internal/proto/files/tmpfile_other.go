//go:build !linux

package files

func createWhole(Target) bool { return false }
