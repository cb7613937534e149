// Package inventory compares a framework's records with the volumes that exist. A store can be old
// or empty, so the launcher, Marathon and controllers look before they create a volume.
package inventory

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The labels of a reservation, besides offer.FrameworkLabel.
const (
	TaskLabel     = "launcher.task"
	ownerLabel    = "meros.owner"
	creationLabel = "meros.creation"
	copyLabel     = "meros.copy-of"
)

// An Origin says for whom volumes were made. Each field may be empty.
type Origin struct {
	Owner    string
	Creation string // tells an app or an object from earlier and later ones of its name
	CopyOf   string // the Set from which a move was to fill them
}

// Labels returns the labels for a new reservation.
func (o Origin) Labels() []resource.Label {
	all := []resource.Label{{Key: copyLabel, Value: o.CopyOf}, {Key: creationLabel, Value: o.Creation}, {Key: ownerLabel, Value: o.Owner}}
	return slices.DeleteFunc(all, func(l resource.Label) bool { return l.Value == "" })
}

// A Set is the volumes of one task on one slave.
type Set struct {
	Task  string
	Count int
	Origin
	Stamp
	State              CopyState
	offer.ListedVolume // the first
}

// Adoptable reports whether orphaned volumes may be used without asking an operator.
func (s *Set) Adoptable(by Origin) bool {
	return s.MadeFor(by) && s.State == Recorded && !s.Unconfirmed
}

// MadeFor reports whether this framework has made the volumes for this creation of an app or object.
func (s *Set) MadeFor(o Origin) bool {
	return s.Own && s.Creation != "" && s.Creation == o.Creation && s.Owner == o.Owner
}

// Foreign reports whether the volumes are another owner's.
func (s *Set) Foreign(to Origin) bool { return s.Owner != "" && s.Owner != to.Owner }

// Problem describes orphaned volumes. The caller adds the subject.
func (s *Set) Problem(blocking bool) offer.Problem {
	what := s.describe()
	if !blocking {
		return offer.Problem{Code: "volume-orphaned", Severity: offer.SeverityInfo,
			Message: "does not use the orphaned " + what,
			Advice:  "Look at its data with meros volumes save " + s.ID + " FILE. To use it, adopt it. " + s.deleteAdvice()}
	}
	return offer.Problem{Code: "volume-awaits-adoption", Severity: offer.SeverityCritical,
		Message: "has an instance that does not start: its data may be in the orphaned " + what,
		Advice:  "Run meros volumes adopt " + s.ID + " to use it. " + s.deleteAdvice()}
}

// BesideMissing is Problem(true) for an instance that has lost other volumes, and so goes on waiting
// once the orphan is deleted. The orphan may have the only copy of later writes.
func (s *Set) BesideMissing() offer.Problem {
	p := s.Problem(true)
	p.Advice = fmt.Sprintf("Run meros volumes adopt %s to use it. But it may be a replacement that started empty, "+
		"and meros volumes --trash lists a deleted original. To use that, have an operator run meros volumes save %[1]s FILE "+
		"and then meros volumes delete %[1]s. The instance still waits, and meros status says how to recover it.", s.ID)
	return p
}

// deleteAdvice names an operator, because a tenant may delete only the volumes that its apps have.
func (s *Set) deleteAdvice() string {
	return "Otherwise have an operator run meros volumes delete " + s.ID + " to destroy it and free its reserved cpus and memory."
}

// RecoverAdvice says how a volume that waits for deleted data gets them.
func RecoverAdvice(volume string) string {
	return fmt.Sprintf("While the data are in their slave's trash, an operator brings them back with meros volumes recover %s. "+
		"Otherwise use a backup with meros volumes restore %[1]s FILE, or start empty with meros volumes delete %[1]s", volume)
}

// A List is an indexed offer.VolumeList. It leaves out volumes that no launcher has made.
type List struct {
	Sets        []*Set
	TakenDown   []offer.SlaveID
	Unscheduled []offer.SlaveID
	Gone        []offer.SlaveID
	byTask      map[string][]*Set
	complete    map[offer.SlaveID]bool
}

// Index groups volumes by task and slave.
func Index(from offer.VolumeList) *List {
	l := &List{TakenDown: from.TakenDown, Unscheduled: from.Unscheduled, Gone: from.Gone,
		byTask: map[string][]*Set{}, complete: map[offer.SlaveID]bool{}}
	for _, slave := range from.Complete {
		l.complete[slave] = true
	}
	for _, v := range from.Volumes {
		label := func(key string) string { return labelValue(v.Labels, key) }
		task := label(TaskLabel)
		if offer.ValidateID("task", task) != nil {
			continue
		}
		s := l.Find(task, v.Slave)
		if s == nil {
			s = &Set{Task: task, ListedVolume: v, Origin: Origin{label(ownerLabel), label(creationLabel), label(copyLabel)},
				Stamp: stampIn(v.Labels), State: stateIn(v.Labels)}
			l.Sets = append(l.Sets, s)
			l.byTask[task] = append(l.byTask[task], s)
		}
		s.Count++
	}
	return l
}

func labelValue(labels []resource.Label, key string) string {
	if i := slices.IndexFunc(labels, func(l resource.Label) bool { return l.Key == key }); i >= 0 {
		return labels[i].Value
	}
	return ""
}

// Of returns the volumes of a task.
func (l *List) Of(task string) []*Set { return l.byTask[task] }

// Has reports whether a slave certainly has volumes of a task.
func (l *List) Has(task string, slave offer.SlaveID) bool {
	s := l.Find(task, slave)
	return s != nil && !s.Unconfirmed
}

// Lacks reports whether a slave that the query named certainly has no volumes of a task.
func (l *List) Lacks(task string, slave offer.SlaveID) bool {
	return l.complete[slave] && l.Find(task, slave) == nil
}

// Find returns the volumes of a task on one slave, or nil.
func (l *List) Find(task string, slave offer.SlaveID) *Set {
	for _, s := range l.byTask[task] {
		if s.Slave == slave {
			return s
		}
	}
	return nil
}

// NotResized describes volumes that keep their old size. The caller adds the subject.
func NotResized(why string) offer.Problem {
	return offer.Problem{Code: "volume-not-resized", Severity: offer.SeverityWarning,
		Message: "has an instance whose volumes keep their old size: " + why,
		Advice:  "Set the old size again, or remove the cause and restart the instance."}
}
