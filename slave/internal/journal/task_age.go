package journal

import (
	"time"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/isolation/process"
)

// A launchDater dates the launches of one block. It reads the clock since boot only once, because
// that takes a system call.
type launchDater struct {
	now    time.Time // zero until the first launch
	uptime time.Duration
}

// withUptime adds to a launch's record when it was accepted by the clock since boot.
func (d *launchDater) withUptime(r slavecore.Record) slavecore.Record {
	launched, ok := r.(*slavecore.Launched)
	if !ok || launched.At == launched.At.Round(0) { // without a monotonic reading its age is not known
		return r
	}
	if d.now.IsZero() {
		d.uptime = process.Clock()
		d.now = time.Now()
	}
	out := *launched
	out.Uptime = d.uptime - d.now.Sub(launched.At)
	return &out
}

// RedateLaunches dates the launches of this boot by the present wall clock, so that tasks keep their
// ages if it was set since.
func RedateLaunches(records []slavecore.Record, boot string, now time.Time, uptime time.Duration) {
	sameBoot := false
	for _, r := range records {
		switch r := r.(type) {
		case *slavecore.Boot:
			sameBoot = boot != "" && r.ID == boot
		case *slavecore.Launched:
			if !sameBoot || r.Uptime <= 0 || r.Uptime > uptime {
				continue
			}
			if at := now.Add(r.Uptime - uptime); at.Sub(r.At).Abs() > time.Second {
				r.At = at
			}
		}
	}
}
