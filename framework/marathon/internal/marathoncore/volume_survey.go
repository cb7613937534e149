package marathoncore

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// ListVolumes is the effect that asks the master which volumes exist.
type ListVolumes struct{ Query offer.VolumeQuery }

// VolumesListed answers ListVolumes.
type VolumesListed struct{ List offer.VolumeList }

// WipeIfEmpty is the effect that destroys the volumes of an ended instance, unless they hold data.
type WipeIfEmpty struct{ Instance, Role string }

func (ListVolumes) effect()  {}
func (WipeIfEmpty) effect()  {}
func (VolumesListed) event() {}

// A survey compares the records with the volumes that exist, for as long as any app has volumes.
type survey struct {
	enabled  bool // see Loaded.ListsVolumes
	answered bool // there has been a list
	poll     inventory.Poll
	// The query in flight is about these. Later ones may be newer than its answer.
	apps    []*appSurvey
	records map[*idleVolume]bool
	askedAt time.Time

	ownerless []*inventory.Set // see findUnrecorded
}

// An appSurvey is what the lists have shown of one creation of an app.
type appSurvey struct {
	app                 *app
	role                string
	origin              inventory.Origin
	listed, settled     bool            // there was an answer; and one for which the slaves had returned
	list                *inventory.List // the last one; nil if there was none
	askedAt, answeredAt time.Time       // of the last answer
	// unrecorded are all volumes of the app without a record. Orphans has the newest of them for
	// each lineage that has no record at all.
	unrecorded, orphans []*inventory.Set
}

// origin has no owner: the role keeps the apps of tenants apart.
func (v *version) origin() inventory.Origin {
	if v.created == 0 {
		return inventory.Origin{}
	}
	return inventory.Origin{Creation: strconv.FormatInt(int64(v.created), 36)}
}

// refreshesList asks for a new list if the last is old: a slave may have returned with data.
func (c *Core) refreshesList(a *app) bool {
	old := c.now.Sub(a.survey.answeredAt) > inventory.Urgent
	if old {
		c.surveyNow()
	}
	return old
}

func (c *Core) mayUseVolumes(a *app) bool {
	if !c.survey.enabled {
		return true
	}
	if len(a.idleVolumes) > 0 && c.refreshesList(a) {
		return false
	}
	return a.survey.settled || a.survey.listed && c.restore == nil
}

func (c *Core) mayCreateVolumes(a *app) bool {
	if !c.survey.enabled {
		return true
	}
	return a.survey.settled && len(a.survey.orphans) == 0 && !c.refreshesList(a)
}

// reconcileVolumes goes before the start or the kill of any instance.
func (c *Core) reconcileVolumes(a *app) {
	def := a.want.def
	if def == nil || !def.Resident() {
		a.survey = nil
		c.reviewStrays(a)
		return
	}
	role := cmp.Or(def.Role, c.cfg.Roles[0])
	if s := a.survey; s == nil || s.role != role || s.origin != a.want.origin() {
		a.survey = &appSurvey{app: a, role: role, origin: a.want.origin()}
		c.surveyNow()
	}
	for _, h := range a.idleVolumes {
		// Only a list ends the wait for volumes that were never created.
		if h.Unused && !h.discarding && c.survey.answered {
			h.discarding = true
			c.effect(WipeIfEmpty{h.ID, h.Role})
			c.surveyNow()
		}
	}
	c.noteResumed(a)
	if len(a.survey.unrecorded) > 0 { // an instance may have left volumes that have a rival
		c.classifyOrphans(a)
	}
	c.reviewStrays(a)
	c.setAsideSurplus(a)
	c.noteScale(a)
}

// finishDiscard follows WipeIfEmpty, and returns the changes to store.
func (c *Core) finishDiscard(o *core.Outcome) []Change {
	a, _ := c.ownerOfTask(o.Task)
	if a == nil || a.idleVolume(string(o.Task)) == nil {
		return nil
	}
	h := a.idleVolume(string(o.Task))
	c.markDirty(a)
	if o.Kind == core.Wiped {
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
	s.askedAt = c.now
	include := func(h *idleVolume) {
		s.records[h] = true
		roles = append(roles, cmp.Or(h.Role, c.cfg.Roles[0]))
		if !h.isPlaceholder() {
			slaves = append(slaves, h.Slave)
		}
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
		for _, found := range a.survey.unrecorded {
			slaves = append(slaves, found.Slave)
		}
	}
	for _, id := range sortedKeys(c.wiping) {
		include(c.wiping[id])
	}
	query := inventory.Query(roles, slaves)
	query.Own = true
	c.effect(ListVolumes{query})
}

func (c *Core) handleVolumes(ev VolumesListed) {
	s, list := &c.survey, inventory.Index(ev.List)
	s.poll.Answered()
	s.answered = true
	unrecorded, ownerless := c.findUnrecorded(list)
	if len(ownerless)+len(s.ownerless) > 0 {
		c.scheduleReview()
	}
	s.ownerless = ownerless
	for _, found := range s.apps {
		a := found.app
		if a.survey != found || a.deletedSince(a.want) {
			continue
		}
		found.listed = true
		found.askedAt, found.answeredAt = s.askedAt, c.now
		found.unrecorded = append(unrecorded[a], c.absentOrphans(a, list, ev.List.Settling)...)
		found.list = list
		if found.settled || !ev.List.Settling {
			c.followMoves(a)
		}
		c.checkRecords(a, list)
		if !found.settled && !ev.List.Settling {
			found.settled = true
			c.adoptAfterRestore(a)
		}
		c.markDirty(a)
		if c.needsUrgentList(a) {
			s.poll.Want(c.now.Add(inventory.Urgent))
		}
	}
	for _, id := range sortedKeys(c.wiping) { // nobody would confirm the end of these
		if h := c.wiping[id]; s.records[h] && list.Lacks(id, h.Slave) {
			delete(c.wiping, id)
			c.storeFindings([]Change{{Key: volumePrefix + id}, {Key: targetPrefix + id}})
		}
	}
	slavesMayReturn := ev.List.Settling || c.restore != nil
	if len(s.apps)+len(c.wiping)+len(s.ownerless) > 0 || slavesMayReturn {
		s.poll.Want(c.now.Add(inventory.Routine))
	}
}

// needsUrgentList reports whether the next list may let an instance start, or keep it from starting.
func (c *Core) needsUrgentList(a *app) bool {
	if !a.survey.settled || c.blockingOrphan(a) != nil {
		return true
	}
	mayBeReleased := slices.ContainsFunc(a.idleVolumes, func(h *idleVolume) bool { return c.withheld(h) && !h.lost() })
	returning := a.firstResident(func(i *instance) bool { return i.awaitsVolumes() && i.reused != nil })
	return mayBeReleased || returning != nil
}

// absentOrphans returns the unrecorded volumes that a new list lacks only because their slave is away.
// Rivals are remembered until it returns, and the others while slaves return to a new master.
func (c *Core) absentOrphans(a *app, list *inventory.List, settling bool) []*inventory.Set {
	var rivals []*inventory.Set
	for _, v := range c.contested(a) {
		rivals = append(rivals, c.rivalsOf(a, v.id(), v.Stamp)...)
	}
	return slices.DeleteFunc(slices.Clone(a.survey.unrecorded), func(s *inventory.Set) bool {
		answered := len(list.Of(s.Task)) > 0 || list.Lacks(s.Task, s.Slave)
		return answered || !settling && !slices.Contains(rivals, s)
	})
}

// checkRecords withholds the volumes that are missing or may be outdated, and withdraws the instances
// that must not be placed any more.
func (c *Core) checkRecords(a *app, list *inventory.List) {
	for _, h := range a.unplacedVolumes() {
		switch lacking := c.survey.records[h] && list.Lacks(h.ID, h.Slave); {
		case lacking && h.discarding:
			a.dropIdleVolume(h)
			c.storeFindings([]Change{{Key: volumePrefix + h.ID}})
		case lacking: // also if they are spare, as early records call all volumes of a stopped app
			h.missing = !h.Unused && !h.Gone
		case list.Has(h.ID, h.Slave):
			h.missing = false
		}
	}
	c.classifyOrphans(a)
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
