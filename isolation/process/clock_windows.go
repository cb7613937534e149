package process

import (
	"time"

	"golang.org/x/sys/windows"
)

// No slave runs on Windows. This file lets programs that import the package build there.

// Clock returns the time since the machine's boot.
func Clock() time.Duration { return windows.DurationSinceBoot() }
