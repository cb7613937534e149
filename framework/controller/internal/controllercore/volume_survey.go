package controllercore

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// ListVolumes is the effect that asks the master which volumes exist.
type ListVolumes offer.VolumeQuery

// VolumesListed answers ListVolumes.
type VolumesListed offer.VolumeList

// A survey compares the records with the volumes that exist, for as long as any key has volumes.
type survey struct {
	poll   inventory.Poll
	asked  []*findings // of the query in flight
	wiping map[offer.TaskID]bool
	// restored is true from a restore to the first list, whose volumes may be adopted unasked.
	restored  bool
	adoptable map[string]bool
	ownerless []*inventory.Set // made for objects that the store lacks
}

// findings are what one list says about an object.
type findings struct {
	object *object
	// waiting has the tasks that were not placed when the query was sent, and their attempts until then.
	waiting map[*task]int
	list    *inventory.List
	sets    []*inventory.Set // with the object's name
	strays  []offer.TaskID   // when the query was sent
}

func (o *object) origin() (origin inventory.Origin) {
	if o.Owner.Name != "" {
		sum := sha256.Sum256([]byte(o.Owner.Name))
		origin.Owner = fmt.Sprintf("%x", sum[:8])
	}
	origin.Creation = o.meta.UID
	return origin
}

// launchOrPark launches a task, unless it would create volumes or use doubtful ones. That waits for a list.
func (c *Core) launchOrPark(o *object, t *task) {
	if t.VolumeRole != "" {
		c.surveyNow()
	}
	createsVolumes := t.VolumeRole != "" && t.Progress.Home == ""
	t.parked = !t.Live && (createsVolumes || t.awaitsData() || c.volumesInDoubt(o, t))
	if !t.parked {
		c.launch(o, t)
	}
}

func (c *Core) surveyNow() {
	if !c.held {
		c.survey.poll.Want(c.now)
	}
}

func (c *Core) askForVolumes() {
	if !c.survey.poll.Begin(c.now) {
		return
	}
	var roles []string
	var slaves []offer.SlaveID
	for _, o := range c.objects.Values() {
		keys := o.volumes()
		if len(keys)+len(o.orphans)+o.strays.Len() == 0 {
			continue
		}
		f := &findings{object: o, waiting: map[*task]int{}, strays: o.strays.Keys()}
		c.survey.asked = append(c.survey.asked, f)
		for _, s := range o.orphans {
			slaves = append(slaves, s.Slave)
		}
		for _, key := range keys {
			t, _ := o.tasks.Get(key)
			roles = append(roles, t.VolumeRole)
			if t.waits() {
				f.waiting[t] = t.Progress.Attempts
				slaves = append(slaves, t.Progress.Home)
			}
		}
	}
	query := inventory.Query(roles, slaves)
	query.Own = true
	c.effect(ListVolumes(query))
}

func (t *task) waits() bool { return !t.Live && !t.Ended && !t.Stopping }

// handleVolumes leaves the findings with their objects, which may be busy with a commit.
func (c *Core) handleVolumes(answer offer.VolumeList) {
	s := &c.survey
	asked := s.asked
	s.asked = nil
	s.poll.Answered()
	if answer.Settling {
		s.poll.Want(c.now.Add(inventory.Urgent))
		return
	}
	list, byName := inventory.Index(answer), map[string][]*inventory.Set{}
	var ownerless []*inventory.Set
	for _, set := range list.Sets {
		id := offer.TaskID(set.Task)
		if kind, name, _, _ := kindapi.ParseTaskID(id); kind == c.cfg.Kind && !s.wiping[id] {
			byName[name] = append(byName[name], set)
			if s.restored {
				s.adoptable[set.Task] = true
			}
			if o, _ := c.objects.Get(name); set.Own && (o == nil || o.Generation == 0) {
				ownerless = append(ownerless, set)
			}
		}
	}
	if len(ownerless)+len(s.ownerless) > 0 {
		c.scheduleReview()
		s.poll.Want(c.now.Add(inventory.Routine))
	}
	s.ownerless = ownerless
	for _, f := range asked {
		f.list, f.sets = list, byName[f.object.name]
		f.object.findings = f
		c.enqueue(f.object)
		s.restored = false
		s.poll.Want(c.now.Add(inventory.Routine))
	}
}

// applyFindings finds an object's orphans, and decides about the tasks that wait for volumes.
func (c *Core) applyFindings(o *object) {
	f := o.findings
	o.findings = nil
	before := o.orphanIDs()
	for _, s := range o.orphans { // a new master lists nothing of a slave that is away
		if len(f.list.Of(s.Task)) == 0 && !f.list.Lacks(s.Task, s.Slave) && len(o.volumes()) > 0 {
			f.sets = append(f.sets, s)
		}
	}
	o.orphans = slices.DeleteFunc(f.sets, func(s *inventory.Set) bool {
		t, _ := o.tasks.Get(keyOf(s))
		recorded := t != nil && string(t.ID) == s.Task
		if recorded {
			delete(c.survey.adoptable, s.Task)
		}
		return recorded || s.Foreign(o.origin()) || c.survey.wiping[offer.TaskID(s.Task)]
	})
	for _, t := range o.tasks.Values() {
		if t.LostOn != "" && !t.Verified.Equal(c.restored) { // it may have had other data since the backup
			t.LostOn = ""
			c.save(o, o.key(taskPrefix, t), &t.taskRecord)
		}
		if attempts, asked := f.waiting[t]; asked && t.waits() && attempts == t.Progress.Attempts {
			c.findVolumes(o, t, f.list)
		}
		c.settleRivals(o, t, f.list)
		if f.list.Has(string(t.ID), t.Progress.Home) && !t.Verified.Equal(c.restored) {
			t.Verified = c.restored
			c.save(o, o.key(taskPrefix, t), &t.taskRecord)
		}
		for _, s := range f.list.Of(string(t.ID)) {
			if s.Slave == t.Progress.Home {
				t.listed = &s.ListedVolume
			}
		}
	}
	c.killStrays(o, f.strays)
	if !slices.Equal(before, o.orphanIDs()) && o.Generation > 0 {
		c.publish(o)
	}
}

func (c *Core) findVolumes(o *object, t *task, list *inventory.List) {
	// The launcher creates unconfirmed volumes again if they are missing. Beside an orphan it must not.
	besideOrphan := t.parked && len(o.orphansOf(t)) > 0 && len(list.Of(string(t.ID))) == 0
	leftToLauncher := t.Progress.HomeUnconfirmed && !besideOrphan
	if t.awaitsData() {
		leftToLauncher = !t.parked || c.now.Before(t.createdBy)
	}
	if !leftToLauncher && list.Lacks(string(t.ID), t.Progress.Home) {
		c.replaceMissingVolumes(o, t, slices.Contains(list.Gone, t.Progress.Home))
	}
	if t.Progress.Home != "" { // a slave may return with a rival
		c.survey.poll.Want(c.now.Add(inventory.Urgent))
	}
	if !t.parked || c.volumesHeld(o, t) || o.newestRival(t) != nil {
		return
	}
	switch orphans := o.orphansOf(t); {
	case t.Progress.Home != "" && t.awaitsData():
	case t.Progress.Home != "", len(orphans) == 0, len(list.Of(string(t.ID))) > 0: // the launcher finds volumes with its ID
		t.parked = false
		c.launchOrCreate(o, t)
	case len(orphans) == 1 && c.mayAdopt(o, t, orphans[0]):
		c.adopt(o, t, orphans[0])
		c.save(o, o.key(taskPrefix, t), &t.taskRecord)
	default:
		c.survey.poll.Want(c.now.Add(inventory.Urgent))
	}
}

// replaceMissingVolumes gives a key new volumes. Its task starts on them at once only if someone has
// asked for that, by RestartOnLoss or by deleting the old ones. A restore may be meant to undo a
// deletion, so only a later one counts.
func (c *Core) replaceMissingVolumes(o *object, t *task, slaveGone bool) {
	justRestored := !t.Verified.Equal(c.restored)
	waits := justRestored
	if slaveGone {
		waits = t.template.WaitsOnLoss()
	}
	if !t.awaitsData() { // otherwise its data were lost earlier
		t.LostOn = ""
		if waits && slaveGone && !justRestored {
			t.LostOn = t.homeName()
		}
	}
	if waits {
		t.Empty = t.template.volumeNumbers()
	} else if slaveGone {
		c.noteLoss(o, t)
	}

	c.giveUpVolumes(t)
	t.ID = c.newTaskID(o, t.key)
	t.Progress = core.Progress{}
	t.Verified = c.restored
	c.save(o, o.key(taskPrefix, t), &t.taskRecord)
}

func keyOf(s *inventory.Set) string { return keyOfTask(s.Task) }

func keyOfTask(id string) string {
	_, _, key, _ := kindapi.ParseTaskID(offer.TaskID(id))
	return key
}

func (o *object) orphansOf(t *task) []*inventory.Set {
	return slices.DeleteFunc(slices.Clone(o.orphans), func(s *inventory.Set) bool { return keyOf(s) != t.key || s.Role != t.VolumeRole })
}

func (o *object) orphanIDs() (ids []string) {
	for _, s := range o.orphans {
		ids = append(ids, s.Task)
	}
	return ids
}

func (c *Core) mayAdopt(o *object, t *task, s *inventory.Set) bool {
	return c.survey.adoptable[s.Task] && s.Adoptable(o.origin()) && t.fits(s)
}

func (t *task) fits(s *inventory.Set) bool {
	wanted := t.template.Task
	return s.Count == len(wanted.Volumes) && (wanted.Slave == "" || wanted.Slave == s.Slave)
}

// on returns the record with other volumes. The launcher finds them by the task's ID.
func (t taskRecord) on(s *inventory.Set) taskRecord {
	t.ID = offer.TaskID(s.Task)
	t.Progress = core.Progress{Home: s.Slave}
	t.Live, t.Outranks = false, 0
	t.Empty, t.LostOn = nil, ""
	if s.State == inventory.Filling {
		for n := range s.Count {
			t.Empty = append(t.Empty, n)
		}
	}
	return t
}

func (c *Core) adopt(o *object, t *task, s *inventory.Set) {
	c.giveUpVolumes(t)
	delete(c.survey.adoptable, s.Task)
	o.orphans = slices.DeleteFunc(o.orphans, func(other *inventory.Set) bool { return other == s })
	t.taskRecord = o.outranking(t, t.on(s))
	t.Progress.Attempts = c.endStraysOn(o, s)
	t.Verified = c.restored
	c.launchOrPark(o, t)
	c.publish(o)
}

// serveAdoption starts a waiting task on the orphaned volumes that an operator has chosen.
func (c *Core) serveAdoption(o *object, ask Asked) {
	id := ask.Request.Volumes
	refuse := func(reason offer.Reason, why string) {
		c.effect(Answer{ask.Token, Reply{Err: c.refusal(reason, o.name, "cannot adopt %.200q: %s", id, why)}, true})
	}
	if c.onHold {
		refuse(offer.ReasonOnHold, "the cluster is on hold after a restore; review meros status, then run: meros resume")
		return
	}
	_, _, key, _ := kindapi.ParseTaskID(offer.TaskID(id))
	t, _ := o.tasks.Get(key)
	if t != nil && string(t.ID) == id {
		c.confirmVolumes(o, t, ask.Token)
		return
	}
	contested := t != nil && !t.Ended && !t.Stopping && o.newestRival(t) != nil
	if t == nil || !t.parked && !contested {
		refuse(offer.ReasonInUse, "no task of its key waits for volumes; an operator can copy the data with meros volumes save VOLUME FILE and meros volumes restore VOLUME FILE")
		return
	}
	orphans := o.orphansOf(t)
	i := slices.IndexFunc(orphans, func(s *inventory.Set) bool { return s.Task == id && t.fits(s) })
	if i < 0 {
		refuse(offer.ReasonUnknownID, "it is no orphan with the task's owner, role, slave and number of volumes")
		return
	}
	c.commit(o, []keyvalue.Change{entry(o.key(taskPrefix, t), o.outranking(t, t.on(orphans[i])))}, false, func(err *offer.Refusal) {
		if err == nil {
			c.adopt(o, t, orphans[i])
		}
		c.effect(Answer{Token: ask.Token, Reply: Reply{Err: err}})
	})
}

// confirmVolumes decides a conflict for the recorded volumes.
func (c *Core) confirmVolumes(o *object, t *task, token uint64) {
	if o.newestRival(t) == nil {
		c.effect(Answer{token, Reply{}, true})
		return
	}
	record := o.outranking(t, t.taskRecord)
	c.commit(o, []keyvalue.Change{entry(o.key(taskPrefix, t), record)}, false, func(err *offer.Refusal) {
		if err == nil {
			t.Outranks = record.Outranks
			c.surveyNow()
		}
		c.effect(Answer{Token: token, Reply: Reply{Err: err}})
	})
}

func (c *Core) ownerlessProblems() (list []offer.Problem) {
	for _, s := range c.survey.ownerless[:min(len(c.survey.ownerless), offer.MaxProblems)] {
		_, name, _, _ := kindapi.ParseTaskID(offer.TaskID(s.Task))
		p := s.Ownerless()
		p.Kind, p.Subject = "object", c.cfg.Kind+"/"+name
		if !slices.ContainsFunc(list, func(other offer.Problem) bool { return other.Subject == p.Subject }) {
			list = append(list, p)
		}
	}
	return list
}

// awaitsAdoption reports whether an orphan may have the data that a parked task lacks.
func (o *object) awaitsAdoption(t *task) bool {
	lacksData := t.Progress.Home == "" || t.awaitsData()
	return t.parked && lacksData && len(o.orphansOf(t)) > 0
}

// volumeProblems lack their subject.
func (c *Core) volumeProblems(o *object) (list []offer.Problem) {
	if o.loss != nil {
		list = append(list, o.loss.Problem("object:"+c.cfg.Kind+"/"+o.name))
	}
	tasks := o.tasks.Values()
	if i := slices.IndexFunc(tasks, func(t *task) bool { return t.notResized != "" }); i >= 0 {
		list = append(list, inventory.NotResized(tasks[i].notResized))
	}
	awaitsData := func(t *task) bool { return t.awaitsData() && !t.Stopping && !o.awaitsAdoption(t) }
	if i := slices.IndexFunc(tasks, awaitsData); i >= 0 {
		list = append(list, c.awaitedProblem(tasks[i]))
	}
	if len(o.orphans) == 0 || o.Generation == 0 {
		return list
	}
	for _, t := range tasks {
		if rival := o.newestRival(t); rival != nil && !t.Ended && !t.Stopping {
			return append(list, rival.Conflict(launchercore.VolumeID(t.ID, 0), !t.Live))
		}
		if !o.awaitsAdoption(t) {
			continue
		}

		orphan := o.orphansOf(t)[0]
		if t.awaitsData() && t.LostOn == "" {
			return append(list, orphan.BesideMissing())
		}
		return append(list, orphan.Problem(true))
	}

	unused := o.orphans[0].Problem(false)
	unused.Advice += " Saving it needs an operator too."
	return append(list, unused)
}
