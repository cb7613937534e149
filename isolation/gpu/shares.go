package gpu

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The default and the most of Config.SharesPerDevice.
const DefaultSharesPerDevice, MaxSharesPerDevice = 2, 64

// shareMark separates a device from the number of its shares in an assignment, as in "gpu=0 1/2".
const shareMark = " 1/"

// shareOf returns the assignment of one share of a device.
func (i *Isolator) shareOf(device string) string {
	return device + shareMark + strconv.Itoa(i.cfg.SharesPerDevice)
}

// devicesOf returns the devices of an assignment.
func devicesOf(assigned []string) (devices []string) {
	for _, entry := range assigned {
		device, _, _ := strings.Cut(entry, shareMark)
		devices = append(devices, device)
	}
	return devices
}

// split returns the devices that are given out whole, and the shared ones.
func (i *Isolator) split() (whole, shared []string) {
	n := max(len(i.cfg.Devices)-i.cfg.SharedDevices, 0)
	return i.cfg.Devices[:n], i.cfg.Devices[n:]
}

// pick returns an assignment of so many whole devices, or of one share if want is zero. It returns nil
// if too little is free. The lock is held.
func (i *Isolator) pick(want int) []string {
	entries := slices.Concat(slices.Collect(maps.Values(i.assigned))...)
	taken := devicesOf(entries)
	whole, shared := i.split()
	if want > 0 {
		free := slices.DeleteFunc(slices.Clone(whole), func(d string) bool { return slices.Contains(taken, d) })
		if len(free) < want {
			return nil
		}
		return free[:want]
	}
	// The emptiest device goes first: tasks on one device slow each other down.
	var best []string
	fewest := i.cfg.SharesPerDevice
	for _, device := range shared {
		users := len(slices.DeleteFunc(slices.Clone(taken), func(d string) bool { return d != device }))
		if users < fewest && !slices.Contains(entries, device) {
			best, fewest = []string{i.shareOf(device)}, users
		}
	}
	return best
}

// checkDivision refuses a configuration that divides a running container's device in another way.
func (i *Isolator) checkDivision(assigned []string) error {
	_, shared := i.split()
	for n, device := range devicesOf(assigned) {
		wasShared, isShared := assigned[n] != device, slices.Contains(shared, device)
		if len(i.cfg.Devices) == 0 { // they are discovered later
			isShared = wasShared && i.cfg.SharedDevices > 0
		}
		if wasShared != isShared || isShared && assigned[n] != i.shareOf(device) {
			return fmt.Errorf("a running task has the GPU %q, which would now be divided in another way; "+
				"start the slave with its former gpu_shares, and drain it before you change them", assigned[n])
		}
	}
	return nil
}
