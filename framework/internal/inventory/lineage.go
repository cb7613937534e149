package inventory

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Slaves journal the labels of a reservation, so these outlive a restore of the masters.
const (
	lineageLabel    = "meros.lineage"
	generationLabel = "meros.generation"
	stateLabel      = "meros.copy-state"
)

// maxGeneration keeps the next generation from overflowing.
const maxGeneration = 1 << 30

// A Stamp orders the copies of one instance's data. The zero value stands for the first generation
// of volumes that were never copied.
type Stamp struct {
	// Lineage is the task for which the first volumes were made.
	Lineage string `json:"lineage,omitempty"`
	// Generation rises with each move and each adoption.
	Generation int `json:"generation,omitempty"`
}

// Of fills in the zero value for the volumes of a task.
func (s Stamp) Of(task string) Stamp { return Stamp{cmp.Or(s.Lineage, task), max(s.Generation, 1)} }

// Labels returns the labels that record the stamp; none for the zero value.
func (s Stamp) Labels() []resource.Label {
	if s.Generation == 0 {
		return nil
	}
	return []resource.Label{{Key: generationLabel, Value: strconv.Itoa(s.Generation)}, {Key: lineageLabel, Value: s.Lineage}}
}

func stampIn(labels []resource.Label) Stamp {
	n, err := strconv.Atoi(labelValue(labels, generationLabel))
	if err != nil || n < 1 || n > maxGeneration {
		return Stamp{}
	}
	return Stamp{labelValue(labels, lineageLabel), n}
}

// A CopyState says whether the generation of a Set counts.
type CopyState string

const (
	// Recorded volumes are an original, or a copy whose move has finished.
	Recorded CopyState = ""
	// Filling is a copy on which no task has started. It has at most the data of its source. Without
	// a stamp, it is a controller's volumes that were made to await data.
	Filling CopyState = "filling"
	// Untracked is a copy that an earlier release made without recording the end of the move. It
	// may be incomplete, or have the newest data.
	Untracked CopyState = "untracked"
	// Unstamped is like Untracked, but was made without a lineage. Only its source is known.
	Unstamped CopyState = "unstamped"
)

func stateIn(labels []resource.Label) CopyState {
	switch state := CopyState(labelValue(labels, stateLabel)); {
	case labelValue(labels, copyLabel) != "" && stampIn(labels) == Stamp{}:
		return Unstamped
	case state == Recorded, state == Filling:
		return state
	}
	return Untracked
}

// MarkCopy is MarkFilling for volumes with a stamp, and leaves other labels alone.
func MarkCopy(labels []resource.Label) []resource.Label {
	if stampIn(labels) == (Stamp{}) {
		return labels
	}
	return MarkFilling(labels)
}

// MarkFilling returns the labels for new volumes that are yet to be filled.
func MarkFilling(labels []resource.Label) []resource.Label {
	return append(slices.Clip(labels), resource.Label{Key: stateLabel, Value: string(Filling)})
}

// BeforeStart returns the labels that a reservation must have before a task starts on its volumes,
// and whether they differ from those that it has. The task's labels may raise the generation.
func BeforeStart(held, ofTask []resource.Label) (labels []resource.Label, changed bool) {
	stamp := stampIn(held)
	if wanted := stampIn(ofTask); wanted.Generation > stamp.Generation {
		stamp = wanted
	} else if labelValue(held, stateLabel) == "" {
		return held, false
	}
	labels = slices.DeleteFunc(slices.Clone(held), func(l resource.Label) bool {
		return l.Key == stateLabel || l.Key == lineageLabel || l.Key == generationLabel
	})
	return append(labels, stamp.Labels()...), true
}

// Place returns the set's lineage and generation, also if it has no labels for them.
func (s *Set) Place() Stamp { return s.Stamp.Of(s.Task) }

// Reach is the highest generation whose data the set may hold.
func (s *Set) Reach() int {
	if s.State == Filling {
		return s.Generation - 1
	}
	return s.Place().Generation
}

// Challenges reports whether the set may have newer data than other volumes, or proves that newer
// data exist.
func (s *Set) Challenges(other Stamp) bool {
	switch {
	case s.Place().Lineage != other.Lineage:
		return false
	case s.State == Filling:
		return s.Reach() > other.Generation
	}
	return s.Reach() >= other.Generation
}

// Newest returns the set that most probably has the newest data, or nil if there is none. It is
// certain if the slaves' records leave no doubt.
func Newest(sets []*Set) (newest *Set, certain bool) {
	if len(sets) == 0 {
		return nil, false
	}
	likelihood := func(s *Set) int {
		switch {
		case s.State == Filling:
			return 0
		case slices.ContainsFunc(sets, func(other *Set) bool { return other.CopyOf == s.Task }):
			return 1
		}
		return 2
	}
	newest = slices.MaxFunc(sets, func(x, y *Set) int {
		return cmp.Or(cmp.Compare(x.Reach(), y.Reach()), cmp.Compare(likelihood(x), likelihood(y)))
	})
	disputes := func(s *Set) bool { return s != newest && (s.State == Unstamped || s.Challenges(newest.Place())) }
	return newest, newest.State == Recorded && !slices.ContainsFunc(sets, disputes)
}

// describe names the set's first volume, and what is known of its age.
func (s *Set) describe() string {
	what := fmt.Sprintf("volume %s on %s", s.ID, s.Hostname)
	switch {
	case s.State == Filling && s.Generation == 0:
		return what + " (made to await data, and may be empty)"
	case s.State == Filling:
		return what + fmt.Sprintf(" (a copy of generation %d, which may be incomplete)", s.Reach())
	case s.State != Recorded:
		return what + " (made by a move, which may not have finished)"
	case s.Generation > 0:
		return what + fmt.Sprintf(" (generation %d)", s.Generation)
	}
	return what
}

// Conflict describes a set that challenges the volumes in a record, of which recorded is the first.
// The caller adds the subject.
func (s *Set) Conflict(recorded string, waiting bool) offer.Problem {
	p := offer.Problem{Code: "volume-conflict", Severity: offer.SeverityCritical,
		Message: fmt.Sprintf("has volume %s, but %s may have newer data", recorded, s.describe()),
		Advice:  fmt.Sprintf("Run meros volumes adopt %s to use that copy, or meros volumes adopt %s to keep its own. Neither destroys data.", s.ID, recorded)}
	if waiting {
		p.Code = "volume-awaits-adoption"
		p.Message = fmt.Sprintf("has an instance that does not start: %s may have newer data than its volume %s", s.describe(), recorded)
	}
	if s.State == Filling {
		p.Advice = "First bring back any missing slave. " + p.Advice
	}
	return p
}

// Ownerless describes volumes whose app or object the store lacks. The caller adds the subject.
func (s *Set) Ownerless() offer.Problem {
	return offer.Problem{Code: "volume-orphaned", Severity: offer.SeverityInfo,
		Message: "is not defined, but has left the orphaned " + s.describe(),
		Advice:  "To use the data, define it again and run meros volumes adopt " + s.ID + ". " + s.deleteAdvice()}
}
