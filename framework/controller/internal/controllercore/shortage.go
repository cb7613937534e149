package controllercore

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/offer"
)

// shortAllowance is how long an object may be below a minimum before that is a problem.
const shortAllowance = time.Minute

// A shortage is a set of tasks with fewer ready than its minimum.
type shortage struct {
	set           string
	ready, needed int
	lastEnd       string // how one of the missing tasks last ended; empty if none has
}

// availability is an object's state as of the last review of problems.
type availability struct {
	shortage
	shortSince time.Time // zero unless it is below a minimum
	wasWhole   bool      // it has had tasks and no shortage, under this leader
}

// findShortage returns the object's first shortage. A minimum above the number of tasks only forbids
// drains, so all tasks are enough.
func (c *Core) findShortage(o *object) (shortage, bool) {
	if o.minRunning("") == 0 && len(o.Sets) == 0 {
		return shortage{}, false
	}

	bySet := map[string]shortage{}
	for _, t := range o.tasks.Values() {
		if t.Stopping || !t.template.endless() {
			continue
		}
		s := bySet[t.Set]
		s.needed += len(t.Members)
		if c.upFor(t) >= Settled {
			s.ready += len(t.Members)
		} else if s.lastEnd == "" && t.Why != "" {
			s.lastEnd = "task " + t.key + " last ended with " + t.Why
		}
		bySet[t.Set] = s
	}

	for _, b := range o.minimums() {
		s := bySet[b.Name]
		s.set = b.Name
		s.needed = min(s.needed, b.MinRunning)
		if s.ready < s.needed {
			return s, true
		}
	}
	return shortage{}, false
}

func (c *Core) updateAvailability(o *object) {
	s, short := c.findShortage(o)
	if !short {
		o.availability = availability{wasWhole: o.tasks.Len() > 0}
		return
	}

	o.availability.shortage = s
	if o.availability.shortSince.IsZero() {
		o.availability.shortSince = c.now
	}
}

func (a *availability) short() bool { return !a.shortSince.IsZero() }

// problem returns false unless the shortage has lasted for shortAllowance. The command get shows the object.
func (a *availability) problem(now time.Time, get string) (offer.Problem, bool) {
	lasted := now.Sub(a.shortSince)
	if !a.short() || lasted < shortAllowance {
		return offer.Problem{}, false
	}

	p := offer.Problem{
		Code:    "object-unavailable",
		Since:   a.shortSince,
		Message: fmt.Sprintf("has %d of at least %d tasks ready%s", a.ready, a.needed, InSet(a.set)),
		Advice:  get + " shows its tasks, and why they wait.",
	}
	if a.lastEnd != "" {
		p.Message += "; " + a.lastEnd
	}

	mayBeStarting := !a.wasWhole && a.lastEnd == "" && lasted < stuckAfter
	switch {
	case mayBeStarting:
		p.Severity = offer.SeverityInfo
	case a.ready == 0:
		p.Severity = offer.SeverityCritical
	}
	return p, true
}

// InSet returns the words with which a problem names a set of replicas, if the set has a name.
func InSet(name string) string {
	if name == "" {
		return ""
	}
	return " in its set " + name
}
