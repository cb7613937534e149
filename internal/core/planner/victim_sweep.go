package planner

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

const (
	// maxPreemptLook bounds the slaves with possible victims that a search looks at, beyond two for each unit.
	maxPreemptLook = 256
	// maxPreemptSkip bounds the other slaves, which it passes over while it has too few options. A gang
	// has no such bound, because it needs all its victims in one search.
	maxPreemptSkip = 4096
	// maxCompareWork is the work after which a search looks for no better option than those it has.
	maxCompareWork = 5 * maxWork
)

// A sweep is the part of the cluster that all tries for one claim look at.
type sweep struct {
	from     uint32 // it begins after this slave
	resumed  bool   // an earlier search has stopped there
	cutShort bool   // a bound has kept it from some victims
	next     uint32 // the slave at which the next search must go on; zero for any
}

// newSweep goes on where the demand's last search has stopped. Other searches move the planner's
// cursor, and could bring this one back to the same slaves every time.
func (p *Planner) newSweep(d *demand, c claim) *sweep {
	if next := orZero(d.victimRetry).resumeAt[c]; next != 0 {
		return &sweep{from: next - 1, resumed: true}
	}
	return &sweep{from: p.cursor}
}

func (s *sweep) stopAt(slave uint32) {
	s.cutShort = true
	s.next = cmp.Or(s.next, slave)
}

// options returns ways to place a unit, one for each slave that it looks at.
func (h *search) options(u *unit, units int, slaves slaveSource) (list []option) {
	p := h.p
	looked, skipped, before := 0, 0, p.work
	need, verdicts := scalarsOf(u.resources.NonShared()), map[taskKind]kindVerdict{}
	mostLooked := maxPreemptLook + 2*units
	slaves(u, func(n uint32) bool {
		if !h.mayPlace(u, n) {
			return true
		}
		hasCompared := len(list) >= planLook+2*units || looked >= mostLooked || p.work.used-before.used > maxCompareWork
		if len(list) >= units && hasCompared {
			return false
		}
		if looked >= mostLooked || skipped >= maxPreemptSkip && h.d.planSize() == 1 {
			h.sweep.stopAt(n)
			return false
		}

		p.cursor = n
		if h.given == nil && !h.mayClear(n, need, verdicts) {
			skipped++
			return true
		}
		looked++
		if o, ok := h.option(u, n); ok {
			list = append(list, o)
		}
		return true
	})

	if p.reserving > 0 { // they win a tie, because a unit on a reservation needs no victims for quota room
		slices.SortStableFunc(list, func(a, b option) int {
			return count(p.slaves.at(b.slave).reserving) - count(p.slaves.at(a.slave).reserving)
		})
	}
	return list
}

// A taskKind stands for tasks that get the same verdict if their resources are equal.
type taskKind struct {
	role              string
	amounts           amounts
	gang, budget      uint32
	serving, shielded bool
}

type kindVerdict struct {
	resources resource.Resources
	allowed   bool
}

// mayClear is a quick test that a slave would have some amounts if every task died that could be the
// first victim.
func (h *search) mayClear(n uint32, need resource.Quantities, verdicts map[taskKind]kindVerdict) bool {
	tasks := h.tasksOn(n)
	h.p.work.charge(costFit + costAllows*len(tasks))
	lack := need.Sub(scalarsOf(h.fit.leftOn(n)))
	for i := 0; i < len(tasks) && len(lack) > 0; i++ {
		t := &tasks[i]
		inTheWay := h.alive(t) && h.reaches(t) && !h.endsSoon(t)
		if inTheWay && h.mayDieFirst(t, verdicts) && h.inTime(h.stopsIn(t)) {
			lack = lack.Sub(scalarsOf(t.Resources))
		}
	}
	return len(lack) == 0
}

func (h *search) mayDieFirst(t *Task, verdicts map[taskKind]kindVerdict) bool {
	if t.Killed {
		return true
	}
	kind := taskKind{t.Role, amountsOf(t.Resources), t.Gang, t.Budget, t.Serving, h.shielded(t)}
	v, known := verdicts[kind]
	if !known || t.Gang == 0 && !v.resources.Equal(t.Resources) {
		v = kindVerdict{t.Resources, h.note(h.judge(nil, h.gangOf(t))).allowed()}
		verdicts[kind] = v
	}
	return v.allowed
}
