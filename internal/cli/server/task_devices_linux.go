package server

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
)

// findDevices returns the character devices that a path with wildcards names.
func findDevices(pattern string) (devices []isolation.Device, err error) {
	paths, _ := filepath.Glob(filepath.Clean(pattern)) // a malformed pattern matches nothing
	if len(paths) == 0 || !filepath.IsAbs(pattern) {
		return nil, errors.New("must be the absolute path of a device that exists; its driver must be loaded before the slave starts")
	}
	for _, path := range paths {
		var st unix.Stat_t
		if err := unix.Lstat(path, &st); err != nil || st.Mode&unix.S_IFMT != unix.S_IFCHR {
			return nil, fmt.Errorf("must name character devices, not links, directories or disks; %s is not one", path)
		}
		if isGPU(path) {
			return nil, fmt.Errorf("must not name %s: every task could use that GPU without asking for gpus", path)
		}
		number := uint64(st.Rdev)
		devices = append(devices, isolation.Device{Path: path, Major: unix.Major(number), Minor: unix.Minor(number)})
	}
	return devices, nil
}

func isGPU(path string) bool {
	nvidia, _ := filepath.Match("/dev/nvidia[0-9]*", path)
	return nvidia || strings.HasPrefix(path, "/dev/dri/")
}

// raiseLockedMemory raises the hard limit of this process, which caps that of its tasks.
func raiseLockedMemory(bytes uint64) error {
	var own unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_MEMLOCK, &own); err != nil || own.Max >= bytes {
		return err
	}
	if err := unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Cur: own.Cur, Max: bytes}); err != nil {
		return fmt.Errorf("must be within the slave's own limit of %d KiB, which it cannot raise (%w); "+
			"set LimitMEMLOCK in its systemd unit, or --ulimit memlock for its container", own.Max>>10, err)
	}
	return nil
}
