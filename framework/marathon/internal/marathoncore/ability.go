package marathoncore

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/inventory"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// An instance with persistent volumes is bound to its slave. If that slave cannot run the successor,
// stopping the instance stops it for good.

// missingOn returns what a slave lacks to run an instance of a definition.
func missingOn(s offer.Support, def *spec.App) (missing offer.Abilities) {
	if s.Lacks == 0 && s.Runners == "" {
		return 0
	}
	for _, t := range def.FinishedTasks() {
		missing |= s.Missing(t.Needs())
	}
	return missing
}

// listed returns the volumes with an ID on a slave as the last list has them, or nil.
func (a *app) listed(id string, slave offer.SlaveID) *inventory.Set {
	if a.survey == nil || a.survey.list == nil {
		return nil
	}
	for _, s := range a.survey.list.Of(id) {
		if s.Slave == slave {
			return s
		}
	}
	return nil
}

func (i *instance) listedVolumes() *inventory.Set {
	if !i.def().Resident() {
		return nil
	}
	return i.app.listed(i.volumeTaskID(), i.volumePlace().Slave)
}

// strandedBy reports whether the instance's slave could not run its successor of a definition.
func (i *instance) strandedBy(def *spec.App) bool {
	s := i.listedVolumes()
	return s != nil && missingOn(s.Support, def) != 0
}

// listedVolumesOf returns the volumes of an app, in use or idle, that the last list has.
func (c *Core) listedVolumesOf(id string) (sets []*inventory.Set) {
	a, known := c.apps.Get(id)
	if !known || a.survey == nil {
		return nil
	}
	for _, i := range a.instances.Values() {
		sets = append(sets, i.listedVolumes())
	}
	for _, h := range a.unplacedVolumes() {
		sets = append(sets, a.listed(h.ID, h.Slave))
	}
	return slices.DeleteFunc(sets, func(s *inventory.Set) bool { return s == nil })
}

// unableSlave says which slave with volumes of an app lacks an ability that only the new definition
// needs; empty if none does.
func (c *Core) unableSlave(id string, def *spec.App) string {
	from := c.latest(id).def
	if from == nil {
		return ""
	}
	for _, s := range c.listedVolumesOf(id) {
		if missing := missingOn(s.Support, def) &^ missingOn(s.Support, from); missing != 0 {
			return fmt.Sprintf("%s needs %v, and its volume %s is on slave %s (change that slave, or use meros volumes move %[3]s SLAVE)",
				id, missing, s.ID, s.Hostname)
		}
	}
	return ""
}

// checkAbilities refuses a draft after which an instance could not run on its volumes. A rollback
// always goes ahead, and the upgrade leaves such an instance alone.
func (c *Core) checkAbilities(h *change) *spec.Error {
	if h.ask.Request.Do == marathontypes.Cancel {
		return nil
	}
	for _, id := range h.draft.ids() {
		if def := h.draft.apps[id].def; def != nil && def.Resident() {
			if why := c.unableSlave(id, def); why != "" {
				c.surveyNow() // so that a repetition sees a slave that has just been changed
				return Errorf(422, "Nothing was changed: %s.", why)
			}
		}
	}
	return nil
}

// admissible returns a definition as its author's admission rule is to see it. A return to an earlier
// version may go without the tenant's disk limits if it cancels a deployment, or if the slave of the
// app's volumes cannot enforce them: no other version would run there.
func (c *Core) admissible(h *change, def *spec.App) *spec.App {
	r := &h.ask.Request
	if r.Tenant == nil {
		return def
	}
	limited := withDefaults(&marathontypes.Tenant{DiskIO: r.Tenant.DiskIO}, def, nil)
	if limited == def || r.Do == marathontypes.Cancel || c.anySlaveLacks(def.ID, offer.AbilityDiskIO) {
		return limited
	}
	return def
}

// anySlaveLacks reports whether a slave with volumes of an app lacks an ability.
func (c *Core) anySlaveLacks(id string, ability offer.Abilities) bool {
	return slices.ContainsFunc(c.listedVolumesOf(id), func(s *inventory.Set) bool { return s.Support.Lacks&ability != 0 })
}

// abilityWait describes an instance that an upgrade does not stop, or is empty.
func (a *app) abilityWait() string {
	if a.mode != restarting {
		return ""
	}
	i := a.firstResident(func(i *instance) bool { return i.class&stale != 0 && i.strandedBy(a.want.def) })
	if i == nil {
		return ""
	}
	s := i.listedVolumes()
	return fmt.Sprintf("the instance on slave %s is not stopped, because its successor needs %v", s.Hostname, missingOn(s.Support, a.want.def))
}
