package offer

import "fmt"

const (
	minIOPS   = 2 // Linux refuses less
	maxDiskIO = 1_000_000_000
)

// DiskIO limits a task's traffic to each block device of its host. Reads and writes each get the
// whole amount. Zero sets no limit.
type DiskIO struct {
	Bandwidth int `json:"bandwidth,omitempty"` // MiB a second
	IOPS      int `json:"iops,omitempty"`      // operations a second
}

// Validate returns an error that names the field that is out of range.
func (d DiskIO) Validate() error {
	if d.Bandwidth < 0 || d.Bandwidth > maxDiskIO {
		return fmt.Errorf("disk bandwidth %d: is out of range (allowed: 1 to %d MiB/s, or 0 for no limit)", d.Bandwidth, maxDiskIO)
	}
	if d.IOPS != 0 && (d.IOPS < minIOPS || d.IOPS > maxDiskIO) {
		return fmt.Errorf("disk iops %d: is out of range (allowed: %d to %d, or 0 for no limit)", d.IOPS, minIOPS, maxDiskIO)
	}
	return nil
}
