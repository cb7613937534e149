package controllercore

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/runclock"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

const (
	checkSlavesEvery = time.Minute
	// absenceLimit is the running time after which a slave that may yet return counts as departed.
	absenceLimit = 14 * 24 * time.Hour
)

// departures follows the slaves of the tasks that passes no longer name. A record is what makes Start
// idempotent, so it stays while its slave may return.
type departures struct {
	running  runclock.Clock
	absent   map[offer.SlaveID]time.Time // since when
	departed map[offer.SlaveID]bool      // as of the last check
	timer    *timer
	asking   bool
}

// An absenceRecord lets absences outlast a takeover. Losing it only delays the forgetting.
type absenceRecord struct {
	Running json.RawMessage // a runclock.Clock
	Since   map[offer.SlaveID]time.Time
}

// tiedTo returns the slaves with whose departure a task may be forgotten: those on which it has
// ended, or those for which it waits. It returns nil if the task must stay.
func (t *task) tiedTo() (slaves []offer.SlaveID) {
	if t.Live || t.leaving() || t.VolumeRole != "" {
		return nil
	}
	for i, x := range t.template.Tasks() {
		slave := cmp.Or(t.place(i).Slave, x.Slave)
		if slave == "" {
			return nil
		}
		slaves = append(slaves, slave)
	}
	return slaves
}

func (d *departures) mayForget(t *task) bool {
	slaves := t.tiedTo()
	mayReturn := func(slave offer.SlaveID) bool { return !d.departed[slave] }
	return len(slaves) > 0 && !slices.ContainsFunc(slaves, mayReturn)
}

// forgetDeparted drops those of a pass's unnamed tasks whose slaves have departed, and reports whether
// there were any. It precedes the pass's commit, which may need their room.
func (c *Core) forgetDeparted(o *object, unnamed []string) (forgot bool) {
	o.unnamed = nil
	for _, key := range unnamed {
		switch t, _ := o.tasks.Get(key); {
		case c.departures.mayForget(t):
			c.forget(o, t)
			forgot = true
		case t.tiedTo() != nil:
			o.unnamed = append(o.unnamed, t)
			c.checkSlavesLater()
		}
	}
	return forgot
}

func (c *Core) forget(o *object, t *task) {
	t.Stopping, t.Kept = true, false
	if !t.Ended {
		c.save(o, o.key(taskPrefix, t), &t.taskRecord)
		c.effect(Kill{Task: t.ID})
	}
	c.settle(o, t)
}

func (c *Core) checkSlavesLater() {
	if d := &c.departures; d.timer == nil && !d.asking {
		c.setTimer(&d.timer, checkSlavesEvery, c.checkSlaves)
	}
}

func (c *Core) checkSlaves() {
	var slaves []offer.SlaveID
	for _, o := range c.objects.Values() {
		for _, t := range o.unnamed {
			slaves = append(slaves, t.tiedTo()...)
		}
	}
	for _, s := range c.slaves.Slaves { // passes name these until they are pruned, but their absence has begun
		if s.Unreachable {
			slaves = append(slaves, s.ID)
		}
	}
	slices.Sort(slaves)
	c.departures.asking = true
	c.effect(CheckSlaves(slices.Compact(slaves)))
}

func (c *Core) handleSlavesChecked(ev SlavesChecked) {
	d := &c.departures
	d.asking = false
	if len(ev.Asked) > 0 {
		c.checkSlavesLater()
	}
	absenceEnded := d.update(c.now, ev)
	if absenceEnded || len(d.absent) > 0 && d.running.SaveDue() {
		c.saveAbsences()
	}
	for _, o := range c.objects.Values() {
		if slices.ContainsFunc(o.unnamed, d.mayForget) {
			c.schedulePass(o)
		}
	}
}

// update applies a check, and reports whether a slave no longer counts as absent.
func (d *departures) update(now time.Time, ev SlavesChecked) (absenceEnded bool) {
	d.running.Observe(now)
	earlier := d.absent
	d.absent = map[offer.SlaveID]time.Time{}
	d.departed = map[offer.SlaveID]bool{}
	for _, slave := range ev.Gone {
		d.departed[slave] = true
	}
	accounted := slices.Sorted(slices.Values(slices.Concat(ev.Accounted, ev.Gone)))
	for _, slave := range ev.Asked {
		if _, found := slices.BinarySearch(accounted, slave); found {
			continue
		}
		since := cmp.Or(earlier[slave], now.UTC())
		delete(earlier, slave)
		d.absent[slave] = since
		d.departed[slave] = since.Before(d.running.Cutoff(absenceLimit))
	}
	return len(earlier) > 0
}

// saveAbsences does not use Core.save, whose failure in a full store would hold up all outcomes.
func (c *Core) saveAbsences() {
	d := &c.departures
	d.running.Saved()
	change := entry(absenceKey, nil)
	if len(d.absent) > 0 {
		change = entry(absenceKey, &absenceRecord{d.running.Encode(), d.absent})
	}
	c.commit(newObject(""), []keyvalue.Change{change}, !change.Delete, func(*offer.Refusal) {})
}

func (c *Core) loadAbsences(stored []byte) {
	var r absenceRecord
	if json.Unmarshal(stored, &r) == nil {
		c.departures.running = runclock.Load(r.Running)
		c.departures.absent = r.Since
		c.checkSlavesLater()
	}
}
