//go:build !linux

package proctree

// Tag marks a process as part of a container on Linux. Here it does nothing.
func (ID) Tag(int) {}

// Tagged reports whether process pid has the mark of Tag. Here it is always false.
func (ID) Tagged(int) bool { return false }

func pidNamespaceOf(int) string { return "" }

func (ID) tag() uint64 { return 0 }

func tagOf(int) uint64 { return 0 }
