// Package recovery has the rules that several frameworks' cores need in order to carry on after a
// failover, a restore or a failed commit.
package recovery

import (
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

const (
	// restoreGap is a jump of the leader epoch that only a restore explains.
	restoreGap = 1 << 18
	// SlaveReturn is how long slaves get to register with restored masters.
	SlaveReturn = 15 * time.Second
	// DrainConfirmation is how long a known drain outlives a reconnection unless the master reports it
	// again: its cancellation may have been missed.
	DrainConfirmation = 30 * time.Second
	// LongRun is how long a service's task must have run for its end not to count as a failed start.
	LongRun = 2 * time.Minute
)

// RolledBack reports whether a snapshot was restored between two leader epochs.
func RolledBack(stored, present uint64) bool { return stored != 0 && present > stored+restoreGap }

// EpochOutdated reports whether a stored epoch must be renewed, before elections add up to what looks
// like a restore.
func EpochOutdated(stored, present uint64) bool { return stored == 0 || present > stored+restoreGap/2 }

// SplitAttempt reads an ID as that of a later attempt; the number is 0 if it cannot be one.
func SplitAttempt(id offer.TaskID) (task offer.TaskID, attempt int) {
	i := strings.LastIndexByte(string(id), '.')
	n, err := strconv.Atoi(string(id[i+1:]))
	if i <= 0 || err != nil || n < 2 || n > 1<<30 || strconv.Itoa(n) != string(id[i+1:]) {
		return "", 0
	}
	return id[:i], n
}

// A Report is the status of a task's nth attempt.
type Report struct {
	Attempt int
	Status  offer.Status
}

// Reports has the latest attempt that slaves know, by task ID. Since "a.2" may be the second attempt
// of "a" or the first of "a.2", it is entered under both.
type Reports map[offer.TaskID]Report

const maxReports = 400_000

// Add remembers the status of an attempt that the store may not know.
func (r Reports) Add(st *offer.Status) {
	if st.State == offer.Unknown || st.State.Terminal() && st.UUID.IsZero() || len(r) >= maxReports {
		return // only the slave's own final status has the result
	}
	add := func(id offer.TaskID, attempt int) {
		if old := r[id]; attempt > old.Attempt || attempt == old.Attempt && !old.Status.State.Terminal() {
			r[id] = Report{attempt, *st}
		}
	}
	add(st.TaskID, 1)
	if id, attempt := SplitAttempt(st.TaskID); attempt > 1 {
		add(id, attempt)
	}
}

// Drains are the slaves that are being drained.
type Drains struct {
	confirmed ordered.Map[offer.SlaveID, bool]
}

// NewDrains returns an empty Drains.
//
//go:noinline
func NewDrains() Drains { return Drains{confirmed: ordered.NewMap[offer.SlaveID, bool]()} }

// Has reports whether a slave is being drained.
func (d *Drains) Has(slave offer.SlaveID) bool {
	_, known := d.confirmed.Get(slave)
	return known
}

// Set applies a notice, and reports whether it is news.
func (d *Drains) Set(slave offer.SlaveID, draining bool) (changed bool) {
	changed = d.Has(slave) != draining
	if draining {
		d.confirmed.Set(slave, true)
	} else {
		d.confirmed.Delete(slave)
	}
	return changed
}

// Doubt follows a new subscription. If it returns true, the caller ends the drains that are still
// Unconfirmed after DrainConfirmation.
func (d *Drains) Doubt() bool {
	for _, slave := range d.confirmed.Keys() {
		d.confirmed.Set(slave, false)
	}
	return d.confirmed.Len() > 0
}

// Unconfirmed returns the slaves for which no notice has come since Doubt.
func (d *Drains) Unconfirmed() (slaves []offer.SlaveID) {
	d.confirmed.Scan(func(slave offer.SlaveID, confirmed bool) bool {
		if !confirmed {
			slaves = append(slaves, slave)
		}
		return true
	})
	return slaves
}

// A Redelivery has each of a launcher's outcomes applied once. A batch that could not be stored is
// delivered again, with newer outcomes at its end. The zero value is ready.
type Redelivery[Outcome any] struct{ applied int }

// Fresh returns the outcomes of a batch that were in no earlier one.
func (r *Redelivery[Outcome]) Fresh(batch []Outcome) []Outcome {
	fresh := batch[r.applied:]
	r.applied = len(batch)
	return fresh
}

// Stored notes that the last batch will not come again.
func (r *Redelivery[Outcome]) Stored() { r.applied = 0 }
