//go:build !linux && !darwin

package procfs

// Machine tells how much memory the machine has and how much space the file system of path, in bytes. Zero means unknown.
func Machine(string) (memory, disk uint64) { return 0, 0 }
