package chronos

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/chronos/internal/chronoscore"
)

// A long lease lets a run outlast a restart of its slave or of the masters. A short one lets the next
// run start in time after a machine has died.
const minDefaultLease, maxDefaultLease = 30 * time.Second, 10 * time.Minute

// leaseFor returns the lease of a job that states none. A dependent job has no schedule.
func (cfg Config) leaseFor(s *chronoscore.Schedule) time.Duration {
	if cfg.Lease != 0 {
		return max(cfg.Lease, 0)
	}
	if !repeats(s) {
		return maxDefaultLease
	}
	return min(max(periodOf(s)/2, minDefaultLease), maxDefaultLease)
}

func repeats(s *chronoscore.Schedule) bool {
	return s != nil && (s.Count == chronoscore.Forever || s.Count > 1)
}

// leaseWarnings is about a job that states a lease beyond its period. A client that edits the answer
// to a GET does so unawares, since that has the default for the old schedule.
func (c *Chronos) leaseWarnings(j Job) []string {
	if j.Lease == "" || j.Concurrent {
		return nil
	}
	def, bad := c.check(j, c.clock())
	if bad != nil || !repeats(def.Schedule) || def.Lease <= periodOf(def.Schedule) {
		return nil
	}
	return []string{fmt.Sprintf("lease: %s is longer than the period, %s: if a slave vanishes during a run, the job misses "+
		"all runs until the lease ends; shorten it, or leave it out for the default of %s",
		span(def.Lease), span(periodOf(def.Schedule)), span(c.cfg.leaseFor(def.Schedule)))}
}

// periodOf returns the time between two runs. For a crontab expression it is the shortest of a sample
// from a fixed date, so that a job that is submitted again is unchanged.
func periodOf(s *chronoscore.Schedule) time.Duration {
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
