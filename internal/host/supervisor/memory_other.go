//go:build !linux

package supervisor

// MemoryDir returns an empty string: only Linux is known to have a suitable file system.
func MemoryDir(string) string { return "" }

func hasRoom(string) bool { return true }
