package mastercore

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/meros-project/meros/internal/core/registry"
)

// The leader records how much time its silent slaves have left, and the next leader goes on from
// there. Otherwise each election would restart their clocks, and forget announced restarts.

// The registry item that holds an absenceRecord, as JSON.
const absenceKind, absenceKey = "absence", "slaves"

const (
	// maxAbsences keeps the record within one item. Further slaves enter it as others leave it.
	maxAbsences = 4000
	// absencePause gathers the returns of many slaves into one write.
	absencePause = 100 * time.Millisecond
)

// absenceRecord has durations and no dates, so that no other machine's clock matters.
type absenceRecord struct {
	Left   [][2]int64 `json:"left_ms"`             // a slave's number, and its time left
	Braked int64      `json:"braked_ms,omitempty"` // how long the brake has held slaves back

	Replaced []uint32 `json:"replaced,omitempty"` // the numbers of the slaves with slave.replaced
}

// absences is the state of the record in this reign.
type absences struct {
	stored   bool   // the registry may have a record
	inFlight bool   // a write is not committed yet
	again    bool   // another write follows it
	due      moment // of the next write; zero: none

	volumesChanged bool // the next write includes the list of slaves with volumes
}

// awaitSlaves starts the clocks of all admitted slaves when a reign begins.
func (c *Core) awaitSlaves(items *registry.Items) {
	var record absenceRecord
	if it, ok := items.Get(absenceKind, absenceKey); ok {
		_ = json.Unmarshal(it.Value, &record) // only recordAbsences wrote it, and the log has checksums
		c.absences.stored = true
		c.brake.before = time.Duration(record.Braked) * time.Millisecond
		c.scheduleAbsences()
	}
	for _, n := range record.Replaced {
		if s := c.slaves.get(n); s.state != slaveAbsent {
			c.slaves.mut(n).replaced = true
		}
	}
	c.loadVolumeHolders(items)
	left := make(map[uint32]time.Duration, len(record.Left)) // never ranged over
	for _, e := range record.Left {
		left[uint32(e[0])] = time.Duration(e[1]) * time.Millisecond
	}
	interval, full := c.cfg.Timeouts(c.counts.admitted)
	for n, s := range c.slaves.all() {
		if s.state != slaveRecovering {
			continue
		}
		s, wait := c.slaves.mut(n), full
		if d, ok := left[n]; ok { // it may only have been cut off from the last leader
			s.recorded, wait = true, max(d, min(interval, full))
		}
		c.waitFor(n, s, wait)
	}
}

// scheduleAbsences has the record written within a ping interval.
func (c *Core) scheduleAbsences() {
	c.recordAbsencesIn(cmp.Or(c.cfg.AbsenceInterval, c.pingInterval()))
}

func (c *Core) recordAbsencesIn(d time.Duration) {
	if a, at := &c.absences, c.in(d); c.cfg.AbsenceInterval >= 0 && (a.due == 0 || at < a.due) {
		a.due = at
		c.timers.set(timerAbsence, 0, at)
	}
}

// slaveReturned takes a slave that has registered out of the record.
func (c *Core) slaveReturned(s *slave) {
	if s.recorded || s.replaced {
		s.recorded, s.replaced = false, false
		c.recordAbsencesIn(absencePause)
	}
}

func (c *Core) recordAbsences() {
	a := &c.absences
	a.due = 0
	if c.cfg.AbsenceInterval < 0 {
		return
	}
	if a.inFlight {
		a.again = true
		return
	}
	var record absenceRecord
	for n, s := range c.slaves.all() {
		if len(record.Left) >= min(c.counts.silent, maxAbsences) {
			break
		}
		if s.silent {
			record.Left = append(record.Left, [2]int64{int64(n), c.timeLeft(s).Milliseconds()})
			if !s.recorded {
				c.slaves.mut(n).recorded = true
			}
		}
	}
	if !c.braking() && !c.hold.active {
		c.brake.before = 0
	}
	change := registry.ItemChange{Kind: absenceKind, Key: absenceKey, Version: registry.AnyVersion}
	if len(record.Left) > 0 {
		record.Braked = c.brakedFor().Milliseconds()
		c.scheduleAbsences()
	}
	record.Replaced = c.replacedSlaves(maxAbsences - len(record.Left))
	if len(record.Left) > 0 || len(record.Replaced) > 0 {
		change.Value, _ = json.Marshal(record) // numbers only
	}
	var changes []registry.ItemChange
	if change.Value != nil || a.stored {
		changes = append(changes, change)
	}
	if a.volumesChanged {
		changes = append(changes, c.volumeHoldersChange())
	}
	if len(changes) == 0 {
		return
	}
	a.volumesChanged = false
	a.inFlight, a.stored = true, change.Value != nil
	c.propose(&absencesRecorded{}, &registry.ChangeItems{Changes: changes})
}

type absencesRecorded struct{}

// committed ignores a refusal. Until all masters are upgraded the log may take no items, and each
// leader then starts the clocks anew.
func (*absencesRecorded) committed(c *Core, _ []registry.Result) {
	a := &c.absences
	a.inFlight = false
	if a.again {
		a.again = false
		c.recordAbsences()
	}
}
