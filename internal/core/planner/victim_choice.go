package planner

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

// A victim is a task, or a gang.
type victim struct {
	tasks []*Task
	only  []string // it may be killed only if one of these scalars needs it; nil for any reason
}

func tasksOf(victims []victim) (tasks []*Task) {
	for _, v := range victims {
		tasks = append(tasks, v.tasks...)
	}
	return tasks
}

func heldBy(tasks []*Task) resource.Resources {
	return addUp(tasks, func(t *Task) resource.Resources { return t.Resources })
}

func without(victims []victim, i int) []victim { return slices.Delete(slices.Clone(victims), i, i+1) }

// A goal says what a unit still lacks once some victims have ended, and whether it can then start.
type goal func([]victim) (lack resource.Quantities, met bool)

// choose adds candidates to some victims until a goal is met. It tries the cheapest first. What a role
// or a budget can spare may run out in that order, so it then tries the largest first, and the smallest.
func (h *search) choose(given []victim, candidates [][]*Task, g goal) ([]victim, bool) {
	victims, met, ranOut := h.chooseInOrder(given, candidates, g, false)
	if !met && h.reason == reasonScarce { // other victims may have taken the ground for killing a borrower away
		victims, met, _ = h.chooseInOrder(given, candidates, g, true)
	}
	if met || !ranOut {
		return victims, met
	}

	lack, _ := g(given)
	sizes := map[*Task]float64{} // by a candidate's first task; looked up
	for _, tasks := range candidates {
		var size float64
		held := h.usable(heldBy(tasks))
		for _, q := range lack {
			size += float64(held.Get(q.Name)) / float64(q.Amount)
		}
		sizes[tasks[0]] = size
	}

	sorted := slices.Clone(candidates)
	for _, direction := range []int{-1, 1} {
		// A gang comes after a task of its size, because only a part of it may be in the way.
		order := func(a, b []*Task) int { return cmp.Or(direction*cmp.Compare(sizes[a[0]], sizes[b[0]]), len(a)-len(b)) }
		slices.SortStableFunc(sorted, order)
		if order(sorted[0], sorted[len(sorted)-1]) == 0 {
			break
		}
		if victims, met, _ = h.chooseInOrder(given, sorted, g, false); met {
			break
		}
	}
	return victims, met
}

// chooseInOrder takes each candidate that is allowed and of use. Those that would push their role below
// its guarantee come last, or first. ranOut is true if a candidate was refused after another had been taken.
func (h *search) chooseInOrder(given []victim, candidates [][]*Task, g goal, lastResortFirst bool) (victims []victim, met, ranOut bool) {
	victims = slices.Clone(given)
	lack, _ := g(victims)
	for round := range 2 {
		var later [][]*Task
		for _, tasks := range candidates {
			v := h.note(h.judgeInTurn(victims, tasks))
			if !v.allowed() {
				ranOut = ranOut || len(victims) > len(given)
				continue
			}
			if round == 0 && v.lastResort != lastResortFirst {
				later = append(later, tasks)
				continue
			}

			more := append(victims, victim{tasks, v.only})
			less, met := g(more)
			freed := lack.Sub(less)
			useful := len(freed) > 0 || len(lack) == 0
			if v.only != nil {
				useful = len(pick(freed, v.only)) > 0
			}
			if !useful {
				later = append(later, tasks) // for its ports, perhaps, which are not in the lack
				continue
			}
			victims, lack = more, less
			if met {
				return victims, true, ranOut
			}
		}
		candidates = later
	}
	return nil, false, ranOut
}

// prune spares the victims that turn out not to be needed, the most costly first. It fails if one is
// left that is not needed for what it may be killed for.
func prune(victims []victim, g goal) ([]victim, bool) {
	var fewer []victim
	for i := len(victims) - 2; i >= 0; i-- {
		fewer = slices.Delete(append(fewer[:0], victims...), i, i+1)
		if _, met := g(fewer); met {
			victims = slices.Clone(fewer)
		}
	}
	for i, v := range victims {
		if v.only == nil {
			continue
		}
		if lack, _ := g(without(victims, i)); len(pick(lack, v.only)) == 0 {
			return nil, false
		}
	}
	return victims, true
}

// trimmed trims what a search has found. If that fails, the search learns what to try next.
func (h *search) trimmed(found *search) *search {
	found, h.answers = found.trim(found.slavesToTrim())
	h.together = h.together || found == nil && h.d.gang
	return found
}

// maxTrimmed bounds the victims that are tried one by one. Each costs a placement.
const maxTrimmed = 16

// slavesToTrim returns the slaves of the search's units and, unless they are colocated, of its victims.
// Slaves that lacked only quota room follow, because some of the victims may free that room.
func (h *search) slavesToTrim() (slaves []uint32) {
	for _, sl := range h.fit.slots {
		slaves = append(slaves, sl.slave)
	}
	for _, t := range h.victims {
		if len(h.d.colocate) == 0 && !slices.Contains(slaves, t.Slave) {
			slaves = append(slaves, t.Slave)
		}
	}
	for _, n := range h.lackedQuota {
		if !slices.Contains(slaves, n) {
			slaves = append(slaves, n)
		}
	}
	return slaves
}

// trim spares the victims of earlier units that those of later units have made needless on some slaves.
// If one is needed only to keep another from striking back, it fails and returns that other.
func (h *search) trim(slaves []uint32) (best *search, answers *Task) {
	alreadyPruned := h.units < 2 && h.given == nil && len(h.lackedQuota) == 0
	if alreadyPruned {
		return h, nil
	}
	if len(h.groups) > maxTrimmed {
		return h.withGangsFirst(slaves), nil
	}

	best = h
	for i := len(h.groups) - 1; i >= 0 && len(best.groups) > 1; i-- {
		switch try := h.placeWith(without(best.groups, i), slaves, h.units); {
		case try == nil:
		case try.answers != nil:
			answers = try.answers
		default:
			best = try
		}
	}

	switch {
	case answers == nil:
		return best, nil
	case best != h: // the one that would strike back may have been spared since
		return best.trim(slaves)
	}
	return nil, answers
}

// withGangsFirst spares the tasks that a search has chosen before it had to take a gang after all.
func (h *search) withGangsFirst(slaves []uint32) *search {
	gangs := slices.DeleteFunc(slices.Clone(h.groups), func(v victim) bool { return len(v.tasks) == 1 })
	if len(gangs) == 0 || len(gangs) == len(h.groups) || h.reason.byResource() {
		return h
	}

	try := h.again()
	try.entitlement, try.first = h.entitlement, gangs
	if try.place(among(slaves), h.units) && try.units == h.units && len(try.victims) < len(h.victims) {
		return try
	}
	return h
}

// placeWith returns a search that has placed some units with given victims, or nil. A victim may
// still spoil it by striking back.
func (h *search) placeWith(victims []victim, slaves []uint32, units int) *search {
	try := h.again()
	try.entitlement, try.given = h.entitlement, victims
	return inTrial(func(t *trial) *search {
		preserve(t, &h.p.cursor)
		fits := try.place(among(slaves), units) || try.answers != nil
		if !fits || try.units != units {
			return nil
		}
		return try
	})
}

// findTogether chooses the victims of a whole gang at once, if it has few candidates. Unit by unit, the
// cheapest may use up what their role can spare, and one may be needed only for several units together.
func (h *search) findTogether() *search {
	fresh := h.again()
	fresh.entitlement = h.entitlement
	candidates, slaves := fresh.allCandidates()
	h.learn(fresh)

	size := func(c candidate) float64 { return h.p.dominantShare(scalarsOf(heldBy(c.tasks))) }
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(size(b), size(a)) })
	domains := [][]uint32{slaves}
	if len(h.d.colocate) > 0 {
		domains = h.p.domains(h.d, among(slaves))
		domains = domains[:min(len(domains), maxDomains)]
	}
	if len(candidates) == 0 || slices.ContainsFunc(domains, h.fitsWithoutVictims) {
		return nil
	}

	// Where not all may be killed, each that no set has had yet goes first once.
	tried := map[*Task]bool{}
	for _, first := range candidates {
		if tried[first.tasks[0]] {
			continue
		}
		victims := fresh.allAllowed(first, candidates)
		for _, v := range victims {
			tried[v.tasks[0]] = true
		}
		for _, domain := range domains {
			if found := h.placeWithFewest(victims, domain); found != nil {
				return found
			}
		}
	}
	return nil
}

// allAllowed takes one candidate, and then each other that may still be killed. The cheapest come first
// in the result.
func (h *search) allAllowed(first candidate, candidates []candidate) []victim {
	victims := []victim{{first.tasks, h.judge(nil, first.tasks).only}}
	for _, c := range candidates {
		if c.tasks[0] == first.tasks[0] {
			continue
		}
		if v := h.judgeInTurn(victims, c.tasks); v.allowed() {
			victims = append(victims, victim{c.tasks, v.only})
		}
	}

	slices.SortStableFunc(victims, func(a, b victim) int { return h.costOf(a.tasks).compare(h.costOf(b.tasks)) })
	return victims
}

// placeWithFewest places a gang on some slaves with those of the victims that it needs, or returns nil.
func (h *search) placeWithFewest(victims []victim, slaves []uint32) *search {
	found := h.placeWith(victims, slaves, h.d.waiting)
	if found == nil || found.answers != nil {
		return nil
	}
	if found, _ = found.trim(slaves); found == nil {
		return nil
	}

	for i, v := range found.groups {
		if v.only != nil && h.placeWith(append(without(found.groups, i), v.withoutOnly()), slaves, h.d.waiting) != nil {
			return nil
		}
	}
	return found
}

// fitsWithoutVictims reports whether the gang has room on these slaves, if only in offers or after
// tasks that are ending. trim cannot tell, because it keeps one victim.
func (h *search) fitsWithoutVictims(slaves []uint32) bool {
	try := h.again()
	try.entitlement, try.given = h.entitlement, []victim{}
	return inTrial(func(t *trial) bool {
		preserve(t, &h.p.cursor)
		try.place(among(slaves), h.d.waiting)
		return try.fit.found()
	})
}

// allCandidates returns the tasks that could each be a victim, and the slaves that it has looked at. It
// returns none if they are too many to trim.
func (h *search) allCandidates() (list []candidate, slaves []uint32) {
	h.p.eachSlave(&unit{}, 0, func(n uint32) bool {
		slaves = append(slaves, n)
		for _, c := range h.candidatesOn(n, nil) {
			gang := c.tasks[0].Gang
			listed := gang != 0 && slices.ContainsFunc(list, func(o candidate) bool { return o.tasks[0].Gang == gang })
			if !listed && h.note(h.judge(nil, c.tasks)).allowed() {
				list = append(list, c)
			}
		}
		return len(list) <= maxTrimmed && len(slaves) < maxPreemptLook
	})
	h.sweep.cutShort = h.sweep.cutShort || len(list) > maxTrimmed || len(slaves) == maxPreemptLook
	if len(list) > maxTrimmed {
		return nil, nil
	}
	return list, slaves
}

// withoutOnly returns the victim as if it held none of the scalars for which it may be killed.
func (v victim) withoutOnly() (rest victim) {
	for _, t := range v.tasks {
		part := *t
		part.Resources = t.Resources.Filter(func(e resource.Resource) bool { return !slices.Contains(v.only, e.Name) })
		rest.tasks = append(rest.tasks, &part)
	}
	return rest
}
