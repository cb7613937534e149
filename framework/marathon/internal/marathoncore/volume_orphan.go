package marathoncore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// The lineage is the same for a volume and all copies that moves have made of it. A copy's
// generation counts only once its slave has stored that the move is finished, which the slave does
// before it starts a task on the copy.
//
// Marathon and controllers ask the master which volumes exist before they create one, and every 30
// s after that. They ignore the volumes of another live framework, and of another owner's object.
//
// Adoption is automatic only right after a restore, and only for volumes that this framework made
// for this owner and for this creation of the app or object. The reservation's labels say so. If
// there are more orphans than waiting instances, the choice is left to you.
//
// Before it creates new volumes, a framework waits for the slaves: 15 s after a restore, and up to
// a minute for a missing slave after any election. If a slave returns with an orphan later than
// that, the orphan is never swapped in. It is listed as volume-orphaned. You can adopt it, but an
// object takes it only for a task that waits.
//
// The volumes of a controller's object never move, but a key gets new volumes after Wipe. The rules
// for generations apply there too: the key is the lineage, and later volumes have the higher
// generation. "meros volumes" shows no generation for them; "meros status" names a conflict.

// findUnrecorded returns the volumes that have an app's name and role, but no record. Ownerless are
// those that this Marathon has made for an app that it does not have.
func (c *Core) findUnrecorded(list *inventory.List) (byApp map[*app][]*inventory.Set, ownerless []*inventory.Set) {
	recorded := map[string]bool{}
	for _, v := range c.Volumes() {
		recorded[v.ID] = true
	}
	for h := range c.survey.records { // it may have been wiped since; map order does not affect the result
		recorded[h.ID] = true
	}
	byApp = map[*app][]*inventory.Set{}
	for _, s := range list.Sets {
		switch a, _ := c.ownerOfTask(offer.TaskID(s.Task)); {
		case recorded[s.Task] || c.targets[s.Task] != nil:
		case a != nil && a.survey != nil && s.Role == a.survey.role:
			byApp[a] = append(byApp[a], s)
		case s.Own && (a == nil || a.latest().def == nil):
			ownerless = append(ownerless, s)
		}
	}
	return byApp, ownerless
}

// classifyOrphans finds the lineages that have no record, and the newest copy of each. It also
// withholds the volumes that have a rival.
func (c *Core) classifyOrphans(a *app) {
	rest := slices.Clone(a.survey.unrecorded)
	if len(rest) > 0 {
		for _, v := range a.volumeRecords() {
			copies := c.copiesOf(a, v.id(), v.Stamp)
			rest = slices.DeleteFunc(rest, func(s *inventory.Set) bool { return slices.Contains(copies, s) })
		}
	}
	lineages := a.unrecordedByLineage()
	a.survey.orphans = slices.DeleteFunc(rest, func(s *inventory.Set) bool {
		newest, _ := inventory.Newest(lineages[s.Place().Lineage])
		return newest != s
	})
	for _, h := range a.unplacedVolumes() {
		h.contested = c.rivalOf(a, h.ID, h.Stamp) != nil
	}
}

func (a *app) unrecordedByLineage() map[string][]*inventory.Set {
	lineages := map[string][]*inventory.Set{}
	for _, s := range a.survey.unrecorded {
		lineage := s.Place().Lineage
		lineages[lineage] = append(lineages[lineage], s)
	}
	return lineages
}

// blockingOrphan returns an orphan because of which an instance waits, or nil.
func (c *Core) blockingOrphan(a *app) *inventory.Set {
	if a.survey == nil || len(a.survey.unrecorded) == 0 || a.count(0, terminating) >= a.target() {
		return nil
	}
	if h := c.neededVolume(a, func(h *idleVolume) bool { return h.contested }); h != nil {
		return c.rivalOf(a, h.ID, h.Stamp)
	}
	lost := c.neededVolume(a, (*idleVolume).lost)
	if lost != nil {
		if last, _ := inventory.Newest(c.copiesOf(a, lost.ID, lost.Stamp)); last != nil {
			return last
		}
	}
	needsNew := a.instances.Len()+len(a.idleVolumes) < a.target() || c.replacements(a) > 0
	if len(a.survey.orphans) > 0 && (needsNew || lost != nil) {
		return a.survey.orphans[0]
	}
	return nil
}

// neededVolume returns matching idle volumes that an instance needs in order to start, or nil.
// Spare ones count only while the app scales out.
func (c *Core) neededVolume(a *app, matches func(*idleVolume) bool) *idleVolume {
	var spare *idleVolume
	for _, h := range a.idleVolumes {
		switch {
		case !matches(h):
		case !h.Spare:
			return h
		case spare == nil:
			spare = h
		}
	}
	if spare != nil && c.vacancies(a) > c.replacements(a) {
		return spare
	}
	return nil
}

func (c *Core) missingVolume(a *app) *idleVolume {
	return c.neededVolume(a, func(h *idleVolume) bool { return h.missing })
}

// fits reports whether an instance of the app could run on orphaned volumes.
func (c *Core) fits(a *app, s *inventory.Set) bool {
	def := a.latest().def
	_, task := c.ownerOfTask(offer.TaskID(s.Task))
	if def.Pod != nil {
		task += "." + ownerName(def)
	}
	return s.Task == task && s.Count == len(def.Persistent())
}

func (a *app) recordOf(s *inventory.Set, place standing) *idleVolume {
	place.Stamp = s.Stamp
	h := &idleVolume{ID: s.Task, App: a.id, Role: s.Role, Slave: s.Slave, standing: place}
	for _, running := range a.straysOn(s.Task) { // the next task needs another ID
		h.Attempts = max(h.Attempts, running.attempt, 1)
	}
	return h
}

// adoptAfterRestore adopts the volumes that the app has made since the snapshot. It leaves all of
// them to an operator if it would have to choose.
func (c *Core) adoptAfterRestore(a *app) {
	orphans := a.survey.orphans
	if c.restore == nil || len(orphans) == 0 {
		return
	}
	lineages := a.unrecordedByLineage()
	doubtful := slices.ContainsFunc(orphans, func(s *inventory.Set) bool {
		_, certain := inventory.Newest(lineages[s.Place().Lineage])
		return !certain || !s.Adoptable(a.survey.origin) || !c.fits(a, s)
	})
	vacancies := max(a.target(), 1) - len(c.volumeHolders(a))
	tooMany := vacancies > 0 && len(orphans) > vacancies
	// The orphan may have taken the place of volumes that no slave reports. As a spare, no problem would name it.
	mayBeSuccessor := vacancies <= 0 && slices.ContainsFunc(a.volumeRecords(), func(v volumeHolder) bool {
		return !slices.ContainsFunc(a.survey.list.Of(v.id()), func(s *inventory.Set) bool { return !s.Unconfirmed })
	})
	if doubtful || tooMany || mayBeSuccessor || c.missingVolume(a) != nil {
		return
	}
	place := standing{Rank: c.rankBeyond(a, 1), Spare: vacancies <= 0}
	var changes []Change
	for _, s := range orphans {
		h := a.recordOf(s, place)
		a.idleVolumes = append(a.idleVolumes, h)
		changes = append(changes, h.entry())
	}
	a.survey.unrecorded = slices.DeleteFunc(a.survey.unrecorded, func(s *inventory.Set) bool { return slices.Contains(orphans, s) })
	c.classifyOrphans(a)
	c.storeFindings(changes)
}

// adoptVolumes serves an operator's request. The volumes take the place of another copy of their
// data, or of lost ones. If the app then has too many, others become spare. Nothing is destroyed.
func (c *Core) adoptVolumes(h *change, a *app, id string) (done bool, err *spec.Error) {
	if c.onHold() {
		return false, refusalOnHold("volumes cannot be adopted")
	}
	if v, recorded := a.volumeRecord(id); recorded {
		return c.confirmVolumes(h, a, v)
	}
	n := -1
	if a.survey != nil {
		n = slices.IndexFunc(a.survey.unrecorded, func(s *inventory.Set) bool { return s.Task == id })
	}
	if n < 0 {
		c.surveyNow()
		return false, Errorf(404, "App '%s' has no orphaned volumes with the id %.200q in its role. If their slave has just returned, try again.", a.id, id)
	}
	s := a.survey.unrecorded[n]
	if !c.fits(a, s) {
		return false, Errorf(422, "The %d volumes of %s were made for another number of volumes or another container than '%s' has. Copy their data with meros volumes save %s FILE and meros volumes restore VOLUME FILE.", s.Count, id, a.id, s.ID)
	}
	adopted := a.recordOf(s, standing{Rank: c.rankBeyond(a, -a.rankDirection())})
	adopted.Stamp = s.Place()
	for _, other := range a.unrecordedByLineage()[adopted.Lineage] {
		if other != s {
			adopted.Generation = max(adopted.Generation, other.Reach()+1)
		}
	}
	changes, replaced := []Change{adopted.entry()}, ""
	if v, found := c.replacedBy(a, s); found {
		replaced = v.id()
		if c.holds[replaced] != nil {
			return false, errHeld(replaced)
		}
		if v.placed() && v.instance.leased() && v.instance.runs() {
			return false, Errorf(409, "App '%s' has a lease, so its instance on %s must end first. Scale the app to 0, and adopt again.", a.id, replaced)
		}
		if slices.Contains(c.copiesOf(a, replaced, v.Stamp), s) {
			adopted.Stamp = c.nextStamp(a, v)
		}
		changes = v.replacement(adopted)
	}
	return false, c.commitVolumes(h, changes, func(ok bool) {
		if _, recorded := a.volumeRecord(id); !ok || recorded {
			return
		}
		if v, found := a.volumeRecord(replaced); found { // its record may have been written meanwhile
			c.mustCommit(v.replacement(adopted), false)
		}
		c.replaceVolumes(a, replaced, adopted)
	})
}

// replacedBy returns the record whose place adopted volumes take.
func (c *Core) replacedBy(a *app, s *inventory.Set) (v volumeHolder, found bool) {
	for _, v := range a.volumeRecords() {
		if slices.Contains(c.copiesOf(a, v.id(), v.Stamp), s) {
			return v, true
		}
	}
	if lost := c.neededVolume(a, (*idleVolume).lost); lost != nil {
		return a.volumeRecord(lost.ID)
	}
	return v, false
}

// confirmVolumes decides a conflict for the recorded volumes, by raising their generation.
func (c *Core) confirmVolumes(h *change, a *app, v volumeHolder) (done bool, err *spec.Error) {
	id := v.id()
	if c.rivalOf(a, id, v.Stamp) == nil {
		return true, nil
	}
	if c.holds[id] != nil {
		return false, errHeld(id)
	}
	before, next := v.Stamp, c.nextStamp(a, v)
	v.Stamp = next
	changes := v.entries()
	v.Stamp = before
	return false, c.commitVolumes(h, changes, func(ok bool) {
		if v, found := a.volumeRecord(id); ok && found {
			v.Stamp = next
			if v.instance != nil && v.instance.reused != nil {
				v.instance.reused.Stamp = next
			}
			c.storeFindings(v.entries()) // the record may have been written meanwhile
			c.markDirty(a)
		}
	})
}

// entries returns the changes that store the record.
func (v volumeHolder) entries() []Change {
	switch i := v.instance; {
	case i == nil:
		return []Change{v.idle.entry()}
	case v.placed():
		return []Change{i.entry()}
	case i.reused != nil:
		waiting := *i.reused
		waiting.standing = i.volumes
		return []Change{waiting.entry()}
	}
	return nil
}

// surveyProblems reports where the records and the volumes differ.
func (c *Core) surveyProblems(a *app) []offer.Problem {
	if a.survey == nil || !a.survey.settled {
		return nil
	}
	var p offer.Problem
	blocking, missing, contested := c.blockingOrphan(a), c.missingVolume(a), c.contested(a)
	waiting := c.neededVolume(a, func(h *idleVolume) bool { return h.contested && !h.lost() })
	switch {
	case blocking != nil && waiting != nil && slices.Contains(c.rivalsOf(a, waiting.ID, waiting.Stamp), blocking):
		p = blocking.Conflict(waiting.volumeID(0), true)
	case missing != nil && slices.Contains(a.survey.orphans, blocking): // it is no copy of the missing ones
		p = blocking.BesideMissing()
	case blocking != nil:
		p = blocking.Problem(true)
	case missing != nil && a.target() > 0:
		p = offer.Problem{Code: "volume-missing", Severity: offer.SeverityCritical,
			Message: fmt.Sprintf("has an instance that does not start: slave %s no longer has volume %s", missing.Slave, missing.volumeID(0)),
			Advice:  missingVolumeAdvice(missing.volumeID(0))}
	case len(contested) > 0:
		v := contested[len(contested)-1] // instances come last
		p = c.rivalOf(a, v.id(), v.Stamp).Conflict(launchercore.VolumeID(offer.TaskID(v.id()), 0), false)
		if v.instance == nil {
			p.Severity = offer.SeverityWarning
		}
	case len(a.survey.unrecorded) > 0:
		p = a.survey.unrecorded[0].Problem(false)
	default:
		return nil
	}
	p.Kind, p.Subject = "service", a.id
	return []offer.Problem{p}
}

// ownerlessProblems names the volumes of apps that the store lacks, as after a restore.
func (c *Core) ownerlessProblems() (out []offer.Problem) {
	for _, s := range c.survey.ownerless[:min(len(c.survey.ownerless), offer.MaxProblems)] {
		p := s.Ownerless()
		p.Kind, p.Subject = "service", appOfTask(s.Task)
		if p.Subject != "" && !slices.ContainsFunc(out, func(other offer.Problem) bool { return other.Subject == p.Subject }) {
			out = append(out, p)
		}
	}
	return out
}

// appOfTask returns the ID of the app or pod that a task's ID names, or "".
func appOfTask(task string) string {
	words := strings.Split(task, ".")
	for n := 1; n < len(words); n++ {
		if len(words[n]) == len(offer.UUID{}.String()) {
			return "/" + strings.ReplaceAll(strings.Join(words[:n], "."), "_", "/")
		}
	}
	return ""
}
