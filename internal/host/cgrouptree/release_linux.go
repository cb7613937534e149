package cgrouptree

import "golang.org/x/sys/unix"

// releaseMemory frees the private memory of a killed process in the caller's cpu time. The kernel refuses
// for any other process, and before Linux 5.15.
func releaseMemory(pid int) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return
	}
	defer unix.Close(fd)
	_, _, _ = unix.Syscall(unix.SYS_PROCESS_MRELEASE, uintptr(fd), 0, 0)
}
