//go:build !linux

package cgrouptree

// releaseMemory is for Linux.
func releaseMemory(int) {}
