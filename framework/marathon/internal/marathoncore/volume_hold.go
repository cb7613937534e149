package marathoncore

import (
	"encoding/json"
	"slices"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer"
)

// A hold lets a client copy an instance's volumes. It is not stored: when its lease or this
// leadership ends, its target is destroyed and the instance runs on its old volumes again.
type hold struct {
	app   *app
	id    string // as idleVolume.ID
	token string // chosen by the client
	stop  bool   // no instance may run on the volumes, or in their place
	lease *timer

	// target has the empty volumes that replace the held ones when the hold is finished; nil if the
	// client wants none. It has an ID of its own, so no ID is ever on two slaves.
	target  *idleVolume
	placing bool   // the launcher has the target's task
	failure string // why the target got no place
	over    bool
}

// beginHold begins a hold, and has the launcher create its target.
func (c *Core) beginHold(a *app, q *volumeRequest) *hold {
	k := &hold{app: a, id: q.ID, token: q.Token}
	c.holds[q.ID] = k
	if !q.Target {
		return k
	}
	i := &instance{id: appid.Safe(a.id) + "." + c.uuid(), app: a, version: a.latest()}
	var t core.Task
	if def := i.def(); def.Pod == nil {
		t = def.Task(i.id, nil)
		t.Set = i.version.set()
	} else {
		i.parts = newParts(i)
		t = c.partTask(i.volumeOwner())
	}
	t.VolumesOnly, t.Slave, t.Lineage, t.Retry = true, q.Slave, "", &core.Retry{Losses: core.Never}
	origin := i.version.origin()
	origin.CopyOf = q.ID
	source, _ := a.volumeRecord(q.ID)
	stamp := c.nextStamp(a, source)
	t.VolumeLabels = append(origin.Labels(), stamp.Labels()...)
	k.target, k.placing = &idleVolume{ID: i.volumeTaskID(), App: a.id, Role: i.def().Role}, true
	k.target.Stamp = stamp
	c.targets[k.target.ID] = k
	c.effect(Launch{t})
	return k
}

// renewHold extends the lease and, if stop is set, ends the instance.
func (c *Core) renewHold(k *hold, stop bool) {
	c.stopTimer(k.lease)
	k.lease = c.setTimer(c.now.Add(inventory.HoldLease), func() { c.endHold(k) })
	k.stop = k.stop || stop
	if i := k.app.instanceOn(k.id); i != nil && k.stop && !i.terminating {
		if i.class&available != 0 { // earlier failures do not explain this outage
			k.app.condition.failures = 0
		}
		c.terminateInstance(i)
	}
}

// endHold lets the instance start again, and destroys a target that has not replaced its volumes.
func (c *Core) endHold(k *hold) {
	c.stopTimer(k.lease)
	delete(c.holds, k.id)
	k.over = true
	c.markDirty(k.app)
	switch {
	case k.placing:
		c.effect(Kill{Instance: k.target.ID})
	case k.target != nil && k.target.Slave != "":
		c.wipeVolumes(k.target)
	}
}

// handleTargetOutcome follows the placement of a target, and returns the changes to store.
func (c *Core) handleTargetOutcome(k *hold, o *core.Outcome) []Change {
	switch o.Kind {
	case core.Launching:
		k.target.Slave = o.Placed.Slave
		return []Change{entry(targetPrefix+k.target.ID, k.target)}
	case core.Ended:
		delete(c.targets, k.target.ID)
		k.placing = false
		if k.target.Slave == "" {
			k.failure = message(&o.Status) + " " + o.Why
		} else if k.over {
			c.wipeVolumes(k.target)
		}
	}
	return nil
}

// finishHold records that the client has filled some volumes. A target replaces the held volumes in
// one commit, and those are destroyed only after it.
func (c *Core) finishHold(h *change, k *hold, q *volumeRequest) *spec.Error {
	a := k.app
	old := a.idleVolume(k.id)
	if old == nil || !k.stop || k.placing || k.failure != "" {
		return Errorf(409, "The hold on %s is not ready: its instance must have stopped, and its target must exist.", k.id)
	}
	next := *old
	var changes []Change
	if k.target != nil {
		if err := h.noteDestruction(a.volumeIDs(volumeHolder{idle: old})); err != nil {
			return err
		}
		next = *k.target
		next.Rank, next.Spare, next.Resumed = old.Rank, old.Spare, old.Resumed
		next.Scale = old.Scale
		for n := range a.latest().def.Persistent() {
			if !slices.Contains(q.Filled, n) && !old.Gone && !q.Gone && !slices.Contains(old.Empty, n) {
				return spec.Invalid("/filled", "is %v, must list all volumes unless their slave is gone", q.Filled)
			}
			if old.Gone || q.Gone || slices.Contains(old.Empty, n) {
				next.Empty = append(next.Empty, n)
			}
		}
		changes = []Change{{Key: targetPrefix + next.ID}, old.discarded(q.Gone)}
	}
	if q.Restored {
		next.Empty = slices.DeleteFunc(slices.Clone(next.Empty), func(n int) bool { return slices.Contains(q.Filled, n) })
	}
	c.stopTimer(k.lease) // it must not destroy the target while the commit is in flight
	return c.commitVolumes(h, append(changes, entry(volumePrefix+next.ID, &next)), func(ok bool) {
		if !ok {
			c.renewHold(k, false)
			return
		}
		if k.target != nil {
			c.discardVolumes(*old, q.Gone)
		}
		if k.target == nil { // the slave may have answered meanwhile
			next.Unused, next.discarding = old.Unused, old.discarding
		}
		a.dropIdleVolume(old)
		a.idleVolumes = append(a.idleVolumes, &next)
		k.target = nil
		c.endHold(k)
	})
}

// loadTargets destroys the targets of an earlier leader's holds. A restored snapshot may list a
// target that has since become the only copy, so those are only forgotten.
func (c *Core) loadTargets(entries []Entry) {
	for _, e := range entries {
		if h := (&idleVolume{}); c.restore == nil && json.Unmarshal(e.Value, h) == nil && offer.ValidateID("id", h.ID) == nil {
			c.wipeVolumes(h)
		} else {
			c.mustCommit([]Change{{Key: e.Key}}, false)
		}
	}
}
