package core

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/meros-project/meros/framework/internal/inventory"
	launcher "github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// ListVolumes is the effect that asks the master which volumes exist.
type ListVolumes struct{ Query offer.VolumeQuery }

// VolumesListed answers ListVolumes. Unavailable means that the master is too old.
type VolumesListed struct {
	List        offer.VolumeList
	Unavailable bool
}

// WipeIfEmpty is the effect that destroys the volumes of an ended instance, unless they hold data.
type WipeIfEmpty struct{ Instance, Role string }

func (ListVolumes) effect()  {}
func (WipeIfEmpty) effect()  {}
func (VolumesListed) event() {}

// A survey compares the records with the volumes that exist, for as long as any app has volumes.
type survey struct {
	enabled bool // see Loaded.ListsVolumes
	works   bool // the last answer had a list
	poll    inventory.Poll
	// The query in flight is about these. Later ones may be newer than its answer.
	apps    []*appSurvey
	records map[*idleVolume]bool
}

// An appSurvey is what the lists have shown of one creation of an app.
type appSurvey struct {
	app             *app
	role            string
	origin          inventory.Origin
	listed, settled bool // there was an answer; and one for which the slaves had returned
	orphans         []*inventory.Set
}

// origin has no owner: the role keeps the apps of tenants apart.
func (v *version) origin() inventory.Origin {
	if v.created == 0 {
		return inventory.Origin{}
	}
	return inventory.Origin{Creation: strconv.FormatInt(int64(v.created), 36)}
}

func (c *Core) mayUseVolumes(a *app) bool {
	return !c.survey.enabled || a.survey.settled || a.survey.listed && c.restore == nil
}

func (c *Core) mayCreateVolumes(a *app) bool {
	return !c.survey.enabled || a.survey.settled && len(a.survey.orphans) == 0
}

// reconcileVolumes goes before the start or the kill of any instance.
func (c *Core) reconcileVolumes(a *app) {
	def := a.want.def
	if def == nil || !def.Resident() {
		a.survey = nil
		return
	}
	role := cmp.Or(def.Role, c.cfg.Roles[0])
	if s := a.survey; s == nil || s.role != role || s.origin != a.want.origin() {
		a.survey = &appSurvey{app: a, role: role, origin: a.want.origin()}
		c.surveyNow()
	}
	for _, h := range a.idleVolumes {
		// Only a list ends the wait for volumes that were never created.
		if h.Unused && !h.discarding && c.survey.works {
			h.discarding = true
			c.effect(WipeIfEmpty{h.ID, h.Role})
			c.surveyNow()
		}
	}
	c.setAsideSurplus(a)
	c.noteScale(a)
}

// finishDiscard follows WipeIfEmpty, and returns the changes to store.
func (c *Core) finishDiscard(o *launcher.Outcome) []Change {
	a, _ := c.ownerOfTask(o.Task)
	if a == nil || a.idleVolume(string(o.Task)) == nil {
		return nil
	}
	h := a.idleVolume(string(o.Task))
	c.markDirty(a)
	if o.Kind == launcher.Wiped {
		a.dropIdleVolume(h)
		return nil
	}
	h.Unused, h.discarding = false, false
	return []Change{h.entry()}
}

func (c *Core) surveyNow() {
	if c.survey.enabled {
		c.survey.poll.Want(c.now)
	}
}

// unplacedVolumes returns the volumes that are idle, or whose instance waits for their slave.
func (a *app) unplacedVolumes() []*idleVolume {
	all := slices.Clone(a.idleVolumes)
	for _, i := range a.instancesWhere((*instance).awaitsVolumes) {
		if i.reused != nil {
			all = append(all, i.reused)
		}
	}
	return all
}

func (i *instance) awaitsVolumes() bool { return i.def().Resident() && i.volumePlace().Task == "" }

func (c *Core) askForVolumes() {
	s := &c.survey
	if !s.poll.Begin(c.now) {
		return
	}
	var roles []string
	var slaves []offer.SlaveID
	s.apps, s.records = nil, map[*idleVolume]bool{}
	include := func(h *idleVolume) {
		s.records[h] = true
		roles = append(roles, cmp.Or(h.Role, c.cfg.Roles[0]))
		slaves = append(slaves, h.Slave)
	}
	for _, a := range c.apps.Values() {
		if a.survey == nil {
			continue
		}
		s.apps = append(s.apps, a.survey)
		roles = append(roles, a.survey.role)
		for _, h := range a.unplacedVolumes() {
			include(h)
		}
	}
	for _, id := range sortedKeys(c.wiping) {
		include(c.wiping[id])
	}
	c.effect(ListVolumes{inventory.Query(roles, slaves)})
}

func (c *Core) handleVolumes(ev VolumesListed) {
	s, list := &c.survey, inventory.Index(ev.List)
	s.poll.Answered()
	s.works = !ev.Unavailable
	orphans := c.findOrphans(list)
	for _, found := range s.apps {
		a := found.app
		if a.survey != found || a.deletedSince(a.want) {
			continue
		}
		found.listed = true
		if s.works {
			found.orphans = orphans[a]
		}
		c.checkRecords(a, list)
		if !found.settled && !ev.List.Settling {
			found.settled = true
			c.adoptAfterRestore(a)
		}
		c.markDirty(a)
		mayBeReleased := slices.ContainsFunc(a.idleVolumes, func(h *idleVolume) bool { return c.withheld(h) && !h.lost() })
		if !found.settled || c.blockingOrphan(a) != nil || mayBeReleased {
			s.poll.Want(c.now.Add(inventory.Urgent))
		}
	}
	for _, id := range sortedKeys(c.wiping) { // nobody would confirm the end of these
		if h := c.wiping[id]; s.records[h] && list.Lacks(id, h.Slave) {
			delete(c.wiping, id)
			c.storeFindings([]Change{{Key: volumePrefix + id}, {Key: targetPrefix + id}})
		}
	}
	if len(s.apps)+len(c.wiping) > 0 {
		s.poll.Want(c.now.Add(inventory.Routine))
	}
}

// checkRecords withholds the volumes that are missing or may be outdated, and withdraws the instances
// that must not be placed any more.
func (c *Core) checkRecords(a *app, list *inventory.List) {
	for _, h := range a.unplacedVolumes() {
		switch lacking := c.survey.records[h] && list.Lacks(h.ID, h.Slave); {
		case lacking && h.discarding:
			a.dropIdleVolume(h)
			c.storeFindings([]Change{{Key: volumePrefix + h.ID}})
		case lacking: // also if they are spare, as release 4 calls all volumes of a stopped app
			h.missing = !h.Unused && !h.Gone
		case list.Has(h.ID, h.Slave):
			h.missing = false
		}
		h.copied = a.orphanedCopy(h.ID) != nil
	}
	for _, i := range a.instancesWhere((*instance).awaitsVolumes) {
		blocked := len(a.survey.orphans) > 0
		if i.reused != nil {
			blocked = i.reused.inDoubt()
		}
		if blocked && !i.terminating {
			c.terminateInstance(i)
		}
	}
}
