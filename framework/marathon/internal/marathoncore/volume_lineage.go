package marathoncore

import (
	"slices"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/internal/recovery"
)

// A move gives volumes a new ID, so a restored store may name a copy that is outdated. The slaves
// record each copy's lineage and generation. An unrecorded copy that may be newer than a record's
// volumes is their rival, and no instance starts on volumes that have one.

// volumeRecords returns all volumes of an app that its store knows, including spare ones.
func (a *app) volumeRecords() (all []volumeHolder) {
	for _, h := range a.idleVolumes {
		all = append(all, volumeHolder{standing: &h.standing, idle: h})
	}
	for _, i := range a.instancesWhere((*instance).keepsVolumes) {
		all = append(all, volumeHolder{standing: &i.volumes, instance: i})
	}
	return all
}

// volumeRecord returns the record of the volumes with an ID.
func (a *app) volumeRecord(id string) (v volumeHolder, found bool) {
	if h := a.idleVolume(id); h != nil {
		return volumeHolder{standing: &h.standing, idle: h}, true
	}
	if i := a.instanceOn(id); i != nil {
		return volumeHolder{standing: &i.volumes, instance: i}, true
	}
	return v, false
}

func (v volumeHolder) id() string {
	if v.idle != nil {
		return v.idle.ID
	}
	return v.instance.volumeTaskID()
}

// placed reports whether an instance runs on the volumes, or may do so.
func (v volumeHolder) placed() bool { return v.instance != nil && !v.instance.awaitsVolumes() }

// stampOf returns the lineage and generation of recorded volumes. The slave's labels count too,
// since an earlier release drops the stamp from a record that it rewrites.
func (a *app) stampOf(id string, stored inventory.Stamp) inventory.Stamp {
	if a.survey != nil && a.survey.list != nil {
		for _, s := range a.survey.list.Of(id) {
			if s.Generation > stored.Generation {
				stored = s.Stamp
			}
		}
	}
	return stored.Of(id)
}

// copiesOf returns the unrecorded volumes that have, or may have, the lineage of recorded ones.
func (c *Core) copiesOf(a *app, id string, stored inventory.Stamp) (copies []*inventory.Set) {
	if a.survey == nil {
		return nil
	}
	lineage := a.stampOf(id, stored).Lineage
	for _, s := range a.survey.unrecorded {
		// A record with a stamp is younger than all copies without one.
		mayDescend := s.State == inventory.Unstamped && stored == inventory.Stamp{} && c.mayDescendFrom(a, s, id)
		if mayDescend || s.Place().Lineage == lineage {
			copies = append(copies, s)
		}
	}
	return copies
}

// mayDescendFrom judges a copy without a lineage. If its source has no record either, it may come
// from any volumes that a restored store has and no instance runs on.
func (c *Core) mayDescendFrom(a *app, s *inventory.Set, id string) bool {
	if _, traced := a.volumeRecord(s.CopyOf); traced || c.restore == nil {
		return s.CopyOf == id
	}
	v, recorded := a.volumeRecord(id)
	return s.Creation == a.survey.origin.Creation && !(recorded && c.ranSinceRestore(v))
}

// rivalsOf returns the copies that may be newer than recorded volumes.
func (c *Core) rivalsOf(a *app, id string, stored inventory.Stamp) []*inventory.Set {
	stamp := a.stampOf(id, stored)
	return slices.DeleteFunc(c.copiesOf(a, id, stored), func(s *inventory.Set) bool {
		sameLineage := s.Place().Lineage == stamp.Lineage
		return sameLineage && !s.Challenges(stamp)
	})
}

// rivalOf returns the most probable of the rivals, or nil.
func (c *Core) rivalOf(a *app, id string, stored inventory.Stamp) *inventory.Set {
	rival, _ := inventory.Newest(c.rivalsOf(a, id, stored))
	return rival
}

// contested returns the records that have a rival.
func (c *Core) contested(a *app) []volumeHolder {
	if a.survey == nil || len(a.survey.unrecorded) == 0 {
		return nil
	}
	return slices.DeleteFunc(a.volumeRecords(), func(v volumeHolder) bool { return c.rivalOf(a, v.id(), v.Stamp) == nil })
}

func (c *Core) anyAppHasRivals() bool {
	return slices.ContainsFunc(c.apps.Values(), func(a *app) bool { return len(c.contested(a)) > 0 })
}

// nextStamp returns a stamp that outranks recorded volumes and all of their known copies.
func (c *Core) nextStamp(a *app, v volumeHolder) inventory.Stamp {
	next := a.stampOf(v.id(), v.Stamp)
	for _, s := range c.copiesOf(a, v.id(), v.Stamp) {
		next.Generation = max(next.Generation, s.Reach())
	}
	next.Generation++
	return next
}

// ranSinceRestore reports whether recorded volumes may have writes that their rivals lack.
func (c *Core) ranSinceRestore(v volumeHolder) bool {
	if i := v.instance; v.placed() && (i.runs() || !i.adopted) {
		return true
	}
	return v.Resumed != 0 && !recovery.RolledBack(v.Resumed, c.restore.epoch)
}

// noteResumed stores which volumes are written after a restore, for the next leader.
func (c *Core) noteResumed(a *app) {
	if c.restore == nil {
		return
	}
	var changes []Change
	for _, v := range a.volumeRecords() {
		inUse := v.placed() && v.instance.runs() || len(a.straysOn(v.id())) > 0
		if !inUse || v.Resumed == c.restore.epoch || c.holds[v.id()] != nil {
			continue
		}
		v.Resumed = c.restore.epoch
		if v.idle != nil {
			changes = append(changes, v.idle.entry())
		} else if v.placed() {
			changes = append(changes, v.instance.entry())
		}
	}
	c.storeFindings(changes)
}

// followMoves gives restored records the copies to which their data have been moved since. It
// leaves the choice to an operator if the newest copy is in doubt, or if both sides may have writes.
func (c *Core) followMoves(a *app) {
	if c.restore == nil {
		return
	}
	c.noteResumed(a)
	for _, v := range c.contested(a) {
		newest, certain := inventory.Newest(c.rivalsOf(a, v.id(), v.Stamp))
		if !certain || !newest.Own || !c.fits(a, newest) {
			continue
		}
		tie := newest.Place().Generation == a.stampOf(v.id(), v.Stamp).Generation
		// Its slave is connected, and is about to say whether the instance still runs.
		statusDue := v.placed() && a.survey.list.Has(v.id(), v.instance.volumePlace().Slave)
		if tie || statusDue || c.ranSinceRestore(v) || c.holds[v.id()] != nil {
			continue
		}
		next := a.recordOf(newest, standing{Rank: v.Rank, Spare: v.Spare})
		c.mustCommit(v.replacement(next), false)
		c.replaceVolumes(a, v.id(), next)
	}
}

// replacement returns the changes that put other volumes in the place of recorded ones.
func (v volumeHolder) replacement(next *idleVolume) []Change {
	changes := []Change{{Key: volumePrefix + v.id()}}
	if v.instance != nil {
		changes = append(changes, Change{Key: instancePrefix + v.instance.id})
	} else {
		next.Scale = v.idle.Scale
	}
	return append(changes, next.entry())
}

// replaceVolumes records next in the place of the volumes with the ID old, if there are any. These
// become an orphan, and their instance is given up.
func (c *Core) replaceVolumes(a *app, old string, next *idleVolume) {
	if v, found := a.volumeRecord(old); found && v.instance != nil {
		c.expunge(v.instance)
	} else if found {
		a.dropIdleVolume(v.idle)
	}
	a.idleVolumes = append(a.idleVolumes, next)
	if a.survey != nil {
		a.survey.unrecorded = slices.DeleteFunc(slices.Clone(a.survey.unrecorded), func(s *inventory.Set) bool { return s.Task == next.ID })
		c.classifyOrphans(a)
	}
	c.markDirty(a)
	c.surveyNow()
}

// A VolumeCopy is another copy of an instance's volumes, which no record names.
type VolumeCopy struct {
	ID         string `json:"id"`
	Generation int    `json:"generation"` // zero if it is unknown
	// State is "rival" if it may have newer data, "unfinished" if no task has started on it since a
	// move made it, and otherwise "outdated".
	State string `json:"state"`
}

func (c *Core) describeCopies(a *app, id string, stored inventory.Stamp) (out []VolumeCopy) {
	rivals := c.rivalsOf(a, id, stored)
	for _, s := range c.copiesOf(a, id, stored) {
		found := VolumeCopy{ID: s.Task, Generation: s.Place().Generation, State: "outdated"}
		if s.State == inventory.Unstamped {
			found.Generation = 0
		}
		if slices.Contains(rivals, s) {
			found.State = "rival"
		} else if s.State == inventory.Filling {
			found.State = "unfinished"
		}
		out = append(out, found)
	}
	return out
}
