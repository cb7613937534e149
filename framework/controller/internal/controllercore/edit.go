package controllercore

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// A Start is a new task or group.
type Start struct {
	Key, Revision string
	Set           string // as in taskRecord
	// StandIn marks a copy of an outdated revision, which the policy may no longer allow.
	StandIn bool
	Template
}

// commitPass stores what a pass has changed, if anything, and then carries it out.
func (c *Core) commitPass(o *object, r *Result, share *Share) {
	if err := o.checkSuccessors(r); err != nil {
		c.failPass(o, err.Error())
		return
	}
	next, changed := c.recordAfter(o, r, share)
	if !r.Partial {
		if err := c.planExpiry(o, r, &next); err != nil {
			c.failPass(o, err.Error())
			return
		}
	}
	changes := o.stopEntries(r)
	if changed || next.Deleting != o.Deleting || !next.ExpiringSince.Equal(o.ExpiringSince) {
		changes = append(changes, entry(objectPrefix+o.name, &next))
	}
	inbox := o.inbox.without(r.Taken)
	if len(r.Taken) > 0 {
		changes = append(changes, entry(eventPrefix+o.name, inbox))
	}
	var started []*task
	for _, s := range r.Starts {
		t, text, err := c.newTask(o, s)
		if err != nil {
			c.failPass(o, fmt.Sprintf("Start %q: %v", s.Key, err))
			return
		}
		started = append(started, t)
		changes = append(changes, entry(o.key(taskPrefix, t), &t.taskRecord), keyvalue.Change{Key: o.key(templatePrefix, t), Value: text})
	}
	if part := r.halved(changes); part != nil && c.cfg.SplitPasses {
		c.commitPass(o, part, share)
		return
	}
	if len(started) > 0 {
		usage := o.usage(started...)
		if err := c.checkUsage(o, o.Owner.Name, usage, share); err != nil {
			c.failPass(o, err.Message)
			return
		}
		c.charge(o, o.Owner.Name, usage)
	}
	if r.WakeAfter > 0 {
		c.setTimer(&o.wake, r.WakeAfter, func() { c.schedulePass(o) })
	}
	if len(changes) == 0 {
		c.updateOnLoss(o, r)
		c.resetBackoff(o)
		c.keepProblems(o, r)
		return
	}
	c.commit(o, changes, len(started) > 0, func(err *offer.Refusal) {
		if err != nil {
			c.failPass(o, "store the pass: "+err.Message)
			return
		}
		c.resetBackoff(o)
		c.keepProblems(o, r)
		o.inbox = inbox
		c.applyPass(o, r, next, started)
	})
}

// checkSuccessors refuses to stop a task whose successor could not run on its volumes.
func (o *object) checkSuccessors(r *Result) error {
	for _, s := range r.Successors {
		t, _ := o.tasks.Get(s.Key)
		if t == nil || t.listed == nil || t.listed.Slave != t.Progress.Home || slices.Contains(r.Wipes, s.Key) {
			continue
		}
		if missing := t.listed.Support.Missing(s.Task.Task.Needs()); missing != 0 {
			return fmt.Errorf("replace %q: the new task needs %v, and the key's volumes are on slave %s", s.Key, missing, t.listed.Hostname)
		}
	}
	return nil
}

func (c *Core) recordAfter(o *object, r *Result, share *Share) (next Record, changed bool) {
	next = o.withBudgets(r)
	if !r.Partial {
		next.Status, next.Observed, next.Finalized = r.Status, o.Generation, r.Finalized
	}
	if r.Spec != nil {
		next.Spec, next.Version = r.Spec, c.cfg.Version
	}
	if len(r.Starts) > 0 {
		share = cmp.Or(share, &Share{})
		next.OwnBytes, next.AllBytes = share.Own.Bytes, share.All.Bytes
	}

	newStatus := !bytes.Equal(next.Status, o.Status) || next.Observed != o.Observed || next.Finalized != o.Finalized
	newBudgets := next.Protect != o.Protect || !slices.Equal(next.Sets, o.Sets)
	newShare := next.OwnBytes != o.OwnBytes || next.AllBytes != o.AllBytes
	return next, r.Spec != nil || newStatus || newBudgets || newShare
}

// stopEntries returns the records of the tasks that a pass stops or wipes.
func (o *object) stopEntries(r *Result) (changes []keyvalue.Change) {
	o.eachStopped(r, func(t *task, wipe bool) {
		next := t.taskRecord
		next.stop(r, t.key, wipe)
		changes = append(changes, entry(o.key(taskPrefix, t), &next))
	})
	return changes
}

// eachStopped visits the tasks that a pass stops or wipes, unless they are gone by now.
func (o *object) eachStopped(r *Result, visit func(t *task, wipe bool)) {
	wipes := ordered.NewMap[string, bool]()
	for _, key := range r.Stops {
		wipes.Set(key, false)
	}
	for _, key := range r.Wipes {
		wipes.Set(key, true)
	}
	wipes.Scan(func(key string, wipe bool) bool {
		if t, _ := o.tasks.Get(key); t != nil {
			visit(t, wipe)
		}
		return true
	})
}

// nextSerial follows the clock, so that an ID is not used again after a deletion or a restore.
func (c *Core) nextSerial() int64 {
	c.serial = max(c.serial+1, c.now.UnixMicro())
	return c.serial
}

// newTask returns the record of a Start, and its template as it is stored.
func (c *Core) newTask(o *object, s Start) (*task, []byte, error) {
	s.Template.SetDefaultRole(c.cfg.Role, c.cfg.Kind)
	text, err := c.encoder.Append(nil, &s.Template)
	if err != nil {
		return nil, nil, err
	}
	id := c.newTaskID(o, s.Key)
	t := &task{key: s.Key, template: &s.Template, size: len(text), taskRecord: taskRecord{
		ID: id, ChecksFields: true, Verified: c.restored,
		Serial: c.serial, Revision: s.Revision, Set: s.Set, Members: make([]member, len(s.Tasks()))}}
	c.beginUptime(t)
	for i := range t.Members {
		t.Members[i].State = offer.Staging
	}
	if s.Task != nil && len(s.Task.Volumes) > 0 {
		t.VolumeRole = s.Task.Role
		if o.AwaitsData {
			t.Empty = s.volumeNumbers()
		}
	}
	if idle, _ := o.tasks.Get(s.Key); idle != nil {
		if idle.VolumeRole != t.VolumeRole {
			return nil, nil, fmt.Errorf("the key has volumes in role %q (allowed: a task with Volumes in that role, or Wipe first)", idle.VolumeRole)
		}
		if home := idle.Progress.Home; home != "" && s.Task.Slave != "" && s.Task.Slave != home {
			return nil, nil, fmt.Errorf("slave %q does not have the key's volumes (allowed: %q, or Wipe first)", s.Task.Slave, home)
		}
		t.ID, t.Progress = idle.ID, idle.Progress // the launcher finds volumes by the task's ID
		t.Outranks = idle.Outranks
		t.Verified = idle.Verified
		t.LostOn = idle.LostOn
		t.Empty = slices.DeleteFunc(s.volumeNumbers(), func(n int) bool { return !slices.Contains(idle.Empty, n) })
	}
	return t, text, nil
}

func (c *Core) newTaskID(o *object, key string) offer.TaskID {
	return offer.TaskID(c.cfg.Kind + "~" + o.name + "~" + key + "~" + strconv.FormatInt(c.nextSerial(), 36))
}

// applyPass carries out a pass that is stored.
func (c *Core) applyPass(o *object, r *Result, next Record, started []*task) {
	before := o.Record
	expired := next.Deleting && !o.Deleting
	o.Record = next
	c.sendBudgets(o, &before)
	c.updateOnLoss(o, r)
	for _, t := range started {
		o.tasks.Set(t.key, t)
		c.launchOrPark(o, t)
	}
	var kills []*task
	o.eachStopped(r, func(t *task, wipe bool) {
		if !t.Ended && (!t.Stopping || o.Deleting) {
			kills = append(kills, t)
		}
		t.stop(r, t.key, wipe)
	})
	c.kill(o, kills, r.Freed)
	o.eachStopped(r, func(t *task, _ bool) { c.settle(o, t) })
	if r.Edits()+len(r.Taken) > 0 || r.Finalized || expired {
		c.schedulePass(o)
	}
	c.publish(o)
}

func (t *taskRecord) stop(r *Result, key string, wipe bool) {
	if !t.Stopping {
		t.BelowBudget = slices.Contains(r.belowBudget, t.Set)
	}
	t.Stopping, t.Wipe = true, wipe
	t.Kept = slices.Contains(r.Kept, key)
}

func (c *Core) kill(o *object, stopped []*task, freed []string) {
	for _, t := range stopped {
		if t.parked {
			t.parked, t.Ended = false, true
			continue
		}
		keepRoom := !o.Deleting && !slices.Contains(freed, t.key)
		c.effect(Kill{Task: t.ID, WithinBudget: !t.BelowBudget && o.minRunning(t.Set) > 0, KeepRoom: keepRoom})
	}
}
