package marathoncore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/offer"
)

// A stray is a task without a record whose app has volumes. It may have the only current data, so
// it is not killed before the slaves' volumes have been listed.
type stray struct {
	task    offer.TaskID
	slave   offer.SlaveID
	volumes string // as idleVolume.ID
	attempt int
	seen    time.Time
}

// noteStray follows the status of an unknown task, and reports whether it is a stray that runs.
func (c *Core) noteStray(st *offer.Status) bool {
	a, instance := c.ownerOfTask(st.TaskID)
	if a == nil {
		return false
	}
	a.strays = slices.DeleteFunc(a.strays, func(s stray) bool { return s.task == st.TaskID })
	def := a.want.def
	runs := !st.State.Terminal() && !unreachable(st.State) && st.State != offer.Killing
	hasVolumes := def != nil && def.Resident()
	if !c.survey.enabled || !runs || !hasVolumes || len(a.strays) >= c.cfg.MaxInstances {
		return false
	}
	s := stray{task: st.TaskID, slave: st.SlaveID, volumes: instance, seen: c.now}
	if def.Pod != nil {
		s.volumes += "." + ownerName(def)
	}
	_, s.attempt = recovery.SplitAttempt(st.TaskID)
	a.strays = append(a.strays, s)
	c.markDirty(a)
	c.surveyNow()
	return true
}

func (a *app) straysOn(volumes string) []stray {
	return slices.DeleteFunc(slices.Clone(a.strays), func(s stray) bool { return s.volumes != volumes })
}

// reviewStrays kills the strays, except those on either side of an undecided conflict.
func (c *Core) reviewStrays(a *app) {
	if len(a.strays) == 0 {
		return
	}
	undecided := map[string]bool{}
	for _, v := range c.contested(a) {
		undecided[v.id()] = true
		for _, s := range c.rivalsOf(a, v.id(), v.Stamp) {
			undecided[s.Task] = true
		}
	}
	a.strays = slices.DeleteFunc(a.strays, func(s stray) bool {
		if a.survey != nil && a.target() > 0 {
			listed := a.survey.settled && !a.survey.askedAt.Before(s.seen)
			if !listed || undecided[s.volumes] {
				return false
			}
		}
		c.effect(KillUnknown{s.task, s.slave})
		return true
	})
}
