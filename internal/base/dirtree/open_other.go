//go:build unix && !linux

package dirtree

import "golang.org/x/sys/unix"

// OpenBelow opens a folder in another one: no link, and nothing of another device, which is EXDEV.
func OpenBelow(dir int, name string, device uint64) (int, error) {
	return openSameDevice(dir, name, device, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC)
}
