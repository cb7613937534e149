package offer

import "time"

// The bounds of Task.Lease.
const (
	MinLease = time.Second
	MaxLease = 12 * time.Hour
)
