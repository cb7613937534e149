package controllercore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/runclock"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

const checkExpiryEvery = time.Minute

// expiry counts the time for Result.DeleteAfter. Only a pass that asks for it begins a deletion, so
// nothing expires while passes fail or are held.
type expiry struct {
	running runclock.Clock // runs while any object waits to expire
	stored  bool
	timer   *timer
}

// planExpiry enters a whole pass's DeleteAfter in the object's next record, and begins the deletion if
// that is due.
func (c *Core) planExpiry(o *object, r *Result, next *Record) error {
	o.deleteAfter = nil
	if r.DeleteAfter == nil || o.Deleting {
		next.ExpiringSince = time.Time{}
		return nil
	}
	if key, has := r.KeepsVolumes(o.volumes()); has {
		return VolumesOutlast(key)
	}

	c.expiry.running.Observe(c.now)
	c.checkExpiryLater()
	o.deleteAfter = r.DeleteAfter
	if next.ExpiringSince.IsZero() || o.Observed != o.Generation {
		next.ExpiringSince = c.now.UTC()
	}

	left := *r.DeleteAfter - c.now.Sub(next.ExpiringSince)
	switch wake := left + time.Second; {
	case c.hasExpired(next.ExpiringSince, *r.DeleteAfter):
		next.Deleting, next.Updated = true, c.now.UTC()
	case left > 0 && left < checkExpiryEvery && (r.WakeAfter == 0 || wake < r.WakeAfter):
		r.WakeAfter = wake // sooner than the next check
	}
	return nil
}

// KeepsVolumes returns a key that has volumes after the pass, given those that have some before.
func (r *Result) KeepsVolumes(before []string) (key string, has bool) {
	for _, key := range before {
		if !slices.Contains(r.Wipes, key) {
			return key, true
		}
	}
	for _, s := range r.Starts {
		if s.Task != nil && len(s.Task.Volumes) > 0 {
			return s.Key, true
		}
	}
	return "", false
}

// VolumesOutlast is the error of a DeleteAfter for an object that keeps volumes.
func VolumesOutlast(key string) error {
	return fmt.Errorf("DeleteAfter: the key %q has persistent volumes (allowed: none; Stop and Wipe it first)", key)
}

func (c *Core) hasExpired(since time.Time, after time.Duration) bool {
	return after == 0 || since.Before(c.expiry.running.Cutoff(after))
}

func (c *Core) checkExpiryLater() {
	if e := &c.expiry; e.timer == nil {
		c.setTimer(&e.timer, checkExpiryEvery, c.checkExpiry)
	}
}

// checkExpiry schedules a pass for each object that is due, and keeps the clock stored.
func (c *Core) checkExpiry() {
	e := &c.expiry
	e.running.Observe(c.now)
	waiting := false
	for _, o := range c.objects.Values() {
		asked := !o.ExpiringSince.IsZero() || o.deleteAfter != nil // the date may not be stored yet
		if !asked || o.Deleting {
			continue
		}
		waiting = true
		if o.deleteAfter != nil && c.hasExpired(o.ExpiringSince, *o.deleteAfter) {
			o.deleteAfter = nil // until a pass asks again
			c.schedulePass(o)
		}
	}

	switch {
	case waiting:
		c.checkExpiryLater()
		if e.running.SaveDue() {
			e.running.Saved()
			c.storeExpiryClock(keyvalue.Change{Key: expiryKey, Value: e.running.Encode()})
		}
	case e.stored:
		e.running = runclock.Clock{}
		c.storeExpiryClock(entry(expiryKey, nil))
	}
}

// storeExpiryClock ignores a failure, which only delays deletions.
func (c *Core) storeExpiryClock(change keyvalue.Change) {
	c.expiry.stored = !change.Delete
	c.commit(newObject(""), []keyvalue.Change{change}, false, func(*offer.Refusal) {})
}

func (c *Core) loadExpiryClock(stored []byte) {
	c.expiry.running, c.expiry.stored = runclock.Load(stored), true
	c.checkExpiryLater()
}
