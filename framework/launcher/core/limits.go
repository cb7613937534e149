package core

import "github.com/meros-project/meros/offer"

// Limits of a task.
const (
	// MaxTaskID is the longest ID of a task, in bytes. It leaves room for the suffix of later
	// attempts.
	MaxTaskID = 240
	// MaxTaskBytes is the largest estimated size of a task. A session accepts 64 KiB more,
	// for the fields that placement adds.
	MaxTaskBytes = 960 << 10
	// MaxPriority is the highest priority; its negative is the lowest.
	MaxPriority = 1_000_000
	// MaxConstraints is how many constraints a task may have.
	MaxConstraints = 32
	// MaxPorts is how many ports a task may ask for by count.
	MaxPorts = 1000
	// MaxVolumes is how many persistent volumes a task may have.
	MaxVolumes = 16
	// MaxAcceptedRoles is how many roles a task may name whose reservations it accepts.
	MaxAcceptedRoles = 32
	// MaxLineage is the longest Task.Lineage, in bytes.
	MaxLineage = 1024
	// MaxLimitKey is the longest Limit.Key, in bytes.
	MaxLimitKey = 255
	// MaxArray is how many members an Array may have.
	MaxArray = 500_000
	// MaxEvictions is after how many preemptions a task with Borrow waits for firm room.
	MaxEvictions = 2
)

// MaxTaskBytes is a literal for go doc. This compiles only while it equals its source.
const _ = uint(MaxTaskBytes-(offer.MaxTaskBytes-64<<10)) + uint((offer.MaxTaskBytes-64<<10)-MaxTaskBytes)
