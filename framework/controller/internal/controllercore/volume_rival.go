package controllercore

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/offer"
)

// An object's volumes do not move, but a key that was wiped gets new ones. If the old slave was off,
// a restored store can name volumes that have a successor. So the key is the lineage, and the serial
// in the ID, which the slave has recorded, is the generation. A later orphan is a rival.

func generationOf(task string) int64 {
	serial, _ := strconv.ParseInt(task[strings.LastIndexByte(task, '~')+1:], 36, 64)
	return serial
}

// rivalsOf returns the orphans that the object has made for a key after its recorded volumes.
func (o *object) rivalsOf(t *task) []*inventory.Set {
	if t.Progress.Home == "" {
		return nil
	}
	recorded := max(generationOf(string(t.ID)), t.Outranks)
	return slices.DeleteFunc(o.orphansOf(t), func(s *inventory.Set) bool {
		return !s.MadeFor(o.origin()) || generationOf(s.Task) <= recorded
	})
}

// newestRival returns nil if the task has no rival.
func (o *object) newestRival(t *task) *inventory.Set {
	rivals := o.rivalsOf(t)
	if len(rivals) == 0 {
		return nil
	}
	return slices.MaxFunc(rivals, func(x, y *inventory.Set) int { return cmp.Compare(generationOf(x.Task), generationOf(y.Task)) })
}

// outranking returns a record whose volumes no other present ones of its key are a rival of.
func (o *object) outranking(t *task, record taskRecord) taskRecord {
	var latest int64
	if t.Progress.Home != "" { // they become an orphan if the record names others
		latest = generationOf(string(t.ID))
	}
	for _, s := range o.orphansOf(t) {
		latest = max(latest, generationOf(s.Task))
	}

	if latest > generationOf(string(record.ID)) {
		record.Outranks = max(record.Outranks, latest)
	}
	return record
}

// volumesInDoubt reports whether a task must not start on its recorded volumes now.
func (c *Core) volumesInDoubt(o *object, t *task) bool {
	return t.VolumeRole != "" && (c.survey.restored || c.volumesHeld(o, t) || o.newestRival(t) != nil)
}

// recall takes a task back from the launcher. It is parked once it has ended.
func (c *Core) recall(t *task) {
	if !t.recalled {
		t.recalled = true
		c.effect(Kill{Task: t.ID})
	}
}

// giveUpVolumes ends the task's attempt without waiting for it, before the task gets another ID.
func (c *Core) giveUpVolumes(t *task) {
	if !t.parked {
		delete(c.members, t.ID)
		c.effect(Kill{Task: t.ID})
	}
	t.Live, t.recalled, t.parked = false, false, true
}

// settleRivals follows a list. The first one after a restore puts the newest volumes in the place of
// the recorded ones, unless a task runs on those.
func (c *Core) settleRivals(o *object, t *task, list *inventory.List) {
	rival := o.newestRival(t)
	switch {
	case rival == nil || t.Ended || t.Stopping:
	case t.Live && list.Has(string(t.ID), t.Progress.Home):
		for _, s := range o.rivalsOf(t) {
			delete(c.survey.adoptable, s.Task)
		}
	case c.mayAdopt(o, t, rival):
		c.adopt(o, t, rival)
		c.save(o, o.key(taskPrefix, t), &t.taskRecord)
	case !t.Live && !t.parked:
		c.recall(t)
	}
}

// noteStray follows the status of an unknown task, and reports whether its key has volumes. It may
// then have the only current data, so it is not killed before the next list.
func (c *Core) noteStray(o *object, st *offer.Status) bool {
	_, _, key, _ := kindapi.ParseTaskID(st.TaskID)
	t, _ := o.tasks.Get(key)
	if t == nil || t.VolumeRole == "" || t.Stopping || isAttemptOf(st.TaskID, string(t.ID)) {
		return false
	}
	o.strays.Set(st.TaskID, st.SlaveID)
	c.surveyNow()
	return true
}

func isAttemptOf(attempt offer.TaskID, task string) bool {
	return string(attempt) == task || strings.HasPrefix(string(attempt), task+".")
}

// killStrays kills those of the named strays that do not run on a rival.
func (c *Core) killStrays(o *object, named []offer.TaskID) {
	for _, id := range named {
		_, _, key, _ := kindapi.ParseTaskID(id)
		t, _ := o.tasks.Get(key)
		runsOn := func(s *inventory.Set) bool { return isAttemptOf(id, s.Task) }
		if t != nil && !t.Stopping && slices.ContainsFunc(o.rivalsOf(t), runsOn) {
			continue
		}
		if slave, known := o.strays.Get(id); known {
			o.strays.Delete(id)
			c.effect(KillUnknown{id, slave})
		}
	}
}

// endStraysOn kills the strays on volumes that are being adopted, and returns their latest attempt.
func (c *Core) endStraysOn(o *object, s *inventory.Set) (attempts int) {
	for _, id := range o.strays.Keys() {
		if slave, _ := o.strays.Get(id); isAttemptOf(id, s.Task) {
			_, attempt := recovery.SplitAttempt(id)
			attempts = max(attempts, attempt, 1)
			o.strays.Delete(id)
			c.effect(KillUnknown{id, slave})
		}
	}
	return attempts
}
