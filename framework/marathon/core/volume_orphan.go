package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// findOrphans returns the volumes that have an app's name and role, but no record.
func (c *Core) findOrphans(list *inventory.List) map[*app][]*inventory.Set {
	recorded := map[string]bool{}
	for _, v := range c.Volumes() {
		recorded[v.ID] = true
	}
	for h := range c.survey.records { // it may have been wiped since; map order does not affect the result
		recorded[h.ID] = true
	}
	orphans := map[*app][]*inventory.Set{}
	for _, s := range list.Sets {
		a, _ := c.ownerOfTask(offer.TaskID(s.Task))
		if a == nil || a.survey == nil || s.Role != a.survey.role {
			continue
		}
		if !recorded[s.Task] && c.targets[s.Task] == nil {
			orphans[a] = append(orphans[a], s)
		}
	}
	return orphans
}

func (a *app) orphanWhere(matches func(*inventory.Set) bool) *inventory.Set {
	if a.survey != nil {
		if n := slices.IndexFunc(a.survey.orphans, matches); n >= 0 {
			return a.survey.orphans[n]
		}
	}
	return nil
}

// orphanedCopy returns the orphan to which volumes may have been moved, or nil.
func (a *app) orphanedCopy(of string) *inventory.Set {
	return a.orphanWhere(func(s *inventory.Set) bool { return s.CopyOf == of })
}

// blockingOrphan returns an orphan because of which an instance waits, or nil.
func (c *Core) blockingOrphan(a *app) *inventory.Set {
	if a.survey == nil || len(a.survey.orphans) == 0 || a.count(0, terminating) >= a.target() {
		return nil
	}
	if h := c.neededVolume(a, func(h *idleVolume) bool { return a.orphanedCopy(h.ID) != nil }); h != nil {
		return a.orphanedCopy(h.ID)
	}
	needsNew := a.instances.Len()+len(a.idleVolumes) < a.target() || c.replacements(a) > 0
	if needsNew || c.neededVolume(a, (*idleVolume).lost) != nil {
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
	return &idleVolume{ID: s.Task, App: a.id, Role: s.Role, Slave: s.Slave, standing: place}
}

// adoptAfterRestore adopts the volumes that the app has made since the snapshot. It leaves all of
// them to an operator if it would have to choose.
func (c *Core) adoptAfterRestore(a *app) {
	orphans := a.survey.orphans
	if c.restore == nil || len(orphans) == 0 {
		return
	}
	doubtful := a.orphanWhere(func(s *inventory.Set) bool { return !s.Adoptable(a.survey.origin) || !c.fits(a, s) })
	vacancies := max(a.target(), 1) - len(c.volumeHolders(a))
	tooMany := vacancies > 0 && len(orphans) > vacancies
	if doubtful != nil || tooMany || c.missingVolume(a) != nil {
		return
	}
	place := standing{Rank: c.rankBeyond(a, 1), Spare: vacancies <= 0}
	var changes []Change
	for _, s := range orphans {
		h := a.recordOf(s, place)
		a.idleVolumes = append(a.idleVolumes, h)
		changes = append(changes, h.entry())
	}
	a.survey.orphans = nil
	c.storeFindings(changes)
}

// adoptVolumes serves an operator's request. The volumes take the place of their source, or of lost
// ones. If the app then has too many, others become spare. Nothing is destroyed.
func (c *Core) adoptVolumes(h *change, a *app, id string) (done bool, err *spec.Error) {
	s := a.orphanWhere(func(s *inventory.Set) bool { return s.Task == id })
	switch {
	case a.idleVolume(id) != nil || a.instanceOn(id) != nil:
		return true, nil
	case s == nil:
		c.surveyNow()
		return false, spec.Errorf(404, "App '%s' has no orphaned volumes with the id %.200q in its role. If their slave has just returned, try again.", a.id, id)
	case !c.fits(a, s):
		return false, spec.Errorf(422, "The %d volumes of %s were made for another number of volumes or another container than '%s' has. Copy their data with meros volumes save and restore.", s.Count, id, a.id)
	}
	adopted := a.recordOf(s, standing{Rank: c.rankBeyond(a, -a.rankDirection())})
	changes := []Change{adopted.entry()}
	replaced := cmp.Or(a.idleVolume(s.CopyOf), c.neededVolume(a, (*idleVolume).lost))
	if replaced != nil {
		changes = append(changes, Change{Key: volumePrefix + replaced.ID})
	}
	found := a.survey
	return false, c.commitVolumes(h, changes, func(ok bool) {
		if !ok || a.idleVolume(id) != nil || a.instanceOn(id) != nil {
			return
		}
		a.dropIdleVolume(replaced)
		a.idleVolumes = append(a.idleVolumes, adopted)
		found.orphans = slices.DeleteFunc(found.orphans, func(s *inventory.Set) bool { return s.Task == id })
		adopted.copied = a.orphanedCopy(id) != nil
		c.markDirty(a)
	})
}

// surveyProblems reports where the records and the volumes differ.
func (c *Core) surveyProblems(a *app) []offer.Problem {
	var p offer.Problem
	switch blocking, missing := c.blockingOrphan(a), c.missingVolume(a); {
	case a.survey == nil || !a.survey.settled:
		return nil
	case blocking != nil:
		p = blocking.Problem(true)
	case missing != nil && a.target() > 0:
		p = offer.Problem{Code: "volume-missing", Severity: offer.SeverityCritical,
			Message: fmt.Sprintf("has an instance that does not start: slave %s no longer has volume %s", missing.Slave, missing.volumeID(0)),
			Advice:  "Bring the data back with meros volumes restore, or start empty with meros volumes delete " + missing.volumeID(0)}
	case len(a.survey.orphans) > 0:
		p = a.survey.orphans[0].Problem(false)
	default:
		return nil
	}
	p.Kind, p.Subject = "service", a.id
	return []offer.Problem{p}
}
