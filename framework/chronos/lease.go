package chronos

import (
	"time"

	"github.com/meros-project/meros/framework/chronos/core"
)

// A long lease lets a run outlast a restart of its slave or of the masters. A short one lets the next
// run start in time after a machine has died.
const minDefaultLease, maxDefaultLease = 30 * time.Second, 10 * time.Minute

// leaseFor returns the lease of a job that states none. A dependent job has no schedule.
func (cfg Config) leaseFor(s *core.Schedule) time.Duration {
	if cfg.Lease != 0 {
		return max(cfg.Lease, 0)
	}
	if repeats := s != nil && (s.Count == core.Forever || s.Count > 1); !repeats {
		return maxDefaultLease
	}
	return min(max(periodOf(s)/2, minDefaultLease), maxDefaultLease)
}

// periodOf returns the time between two runs. For a crontab expression it is the shortest of a sample
// from a fixed date, so that a job that is submitted again is unchanged.
func periodOf(s *core.Schedule) time.Duration {
	if s.Calendar == nil {
		return s.Target(1).Sub(s.Start)
	}

	const sampled = 60
	shortest := maxSpan
	due := s.Calendar.Next(time.Date(2024, time.January, 1, 0, 0, 0, 0, time.UTC))
	for range sampled {
		next := s.Calendar.Next(due)
		if next.IsZero() {
			break
		}
		shortest = min(shortest, next.Sub(due))
		due = next
	}
	return shortest
}
