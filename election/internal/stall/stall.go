// Package stall holds what the electors with a local log share about a disk that hangs: the default
// timeouts, and the problems that they report.
package stall

import (
	"fmt"
	"sync"
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	// After is how long a write may take before it counts as stalled.
	After = 5 * time.Second
	// Stop is how long a write may take before the master exits.
	Stop = 10 * time.Minute
	// Shutdown is how long a master that is stopping waits for its disk.
	Shutdown = 10 * time.Second
	// remember is how long a stall is reported after its end. The master gets no hand-over meanwhile.
	remember = time.Minute
)

// A Record holds the latest stall of a disk. It is safe for concurrent use, and its zero value is
// ready.
type Record struct {
	mu           sync.Mutex
	began, ended time.Time
}

// Begin records that a write has been in flight for age.
func (r *Record) Begin(age time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began, r.ended = time.Now().Add(-age), time.Time{}
}

// End records that the stalled write has completed.
func (r *Record) End() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = time.Now()
}

// Problems describes a stall that lasts, or that ended in the last minute.
func (r *Record) Problems() []offer.Problem {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.began.IsZero():
	case r.ended.IsZero():
		return []offer.Problem{{Code: "master-disk-stalled", Severity: offer.SeverityWarning, Kind: "master", Since: r.began,
			Message: "is waiting for a write to its log, and can store nothing until it completes",
			Advice:  "Check the storage under its work directory. The master resumes by itself, or exits after its --disk-stall-timeout."}}
	case time.Since(r.ended) < remember:
		return []offer.Problem{{Code: "master-disk-recovered", Severity: offer.SeverityInfo, Kind: "master", Since: r.ended,
			Message: fmt.Sprintf("waited %v for a write to its log", r.ended.Sub(r.began).Round(time.Second)),
			Advice:  "If this repeats, give its work directory a disk of its own."}}
	}
	return nil
}
