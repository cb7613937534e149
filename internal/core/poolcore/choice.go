package poolcore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/master/pool"
)

// candidates returns the types that may be added for a demand, and notes why others may not.
func (s *search) candidates(d int) (list []*option) {
	w := &s.demands[d]
	s.limits[d] = ""
	if s.trial.OverQuota(d) {
		return nil // the planner says so
	}
	for _, o := range s.options {
		if !o.p.serves(w.Role) {
			continue
		}
		mark := s.trial.Mark()
		holds := s.trial.Holds(d, s.imagine(o))
		s.trial.Undo(mark)
		why := s.obstacle(o)
		if !holds {
			continue
		}
		s.noteRefusal(d, o)
		switch {
		case s.isFutile(d, o):
			why = "has had an idle machine of type " + o.Name + " that this work did not use"
		case why == "":
			list = append(list, o)
			continue
		case o.stop == "" && why == o.refusal(1, o.Price) && s.awaitsIdleTime(o.p):
			why += ", but may replace an idle machine after its idle time"
		}
		s.limits[d] = cmp.Or(s.limits[d], "pool "+o.p.def.Name+" "+why)
	}
	if len(list) == 0 && s.limits[d] == "" && len(s.coming[d]) == 0 && slices.ContainsFunc(s.budgets, func(b *budget) bool { return b.p.serves(w.Role) }) {
		s.limits[d] = "no machine type of a pool can hold it" + s.missingAbilities(d)
	}
	return list
}

// missingAbilities names what a type's machines have proved to lack for a demand, or returns "".
// Once those machines are removed, the planner has no slave from which to tell.
func (s *search) missingAbilities(d int) string {
	for _, o := range s.options {
		if !o.p.serves(s.demands[d].Role) {
			continue
		}
		if missing := s.trial.Missing(d, o.p.supports[o.Name].Support); missing != 0 {
			return fmt.Sprintf("; it needs %v, which type %s is not", missing, o.Name)
		}
	}
	return ""
}

// isFutile reports whether a real machine of a type has proved useless to a demand, whatever the type
// promises. Without this, a function or a host name that the machines lack would add them without end.
func (s *search) isFutile(d int, o *option) bool {
	key := pairing{s.demands[d].Number, o.p.def.Name, o.Name}
	useless := false
	for _, i := range s.idle {
		if _, used := s.users[i]; !used && s.owners[i].Pool == key.pool && s.owners[i].is(o.Type) && !s.owners[i].reserved() {
			if s.trial.Holds(d, i) {
				useless = false
				break
			}
			// A machine whose room a plan or a grant keeps says nothing about its type.
			if s.owners[i].unreserved().Fits(s.trial.Free(i)) {
				useless = len(s.coming[d]) == 0
			}
		}
	}
	if useless {
		s.c.futile[key] = s.c.now.Add(futileFor)
	}
	return s.c.now.Before(s.c.futile[key])
}

func (s *search) reason(d int) string { return reasonFor(&s.demands[d]) }

// reasonFor is stored with each machine and identifies its order, so its form is fixed. Users see shownReason.
func reasonFor(w *planner.Waiting) string {
	return fmt.Sprintf("%s%.64q of %.64q in role %.64s", phrase.ForDemand, w.ID, w.Framework, w.Role)
}

// shownReason names the job in place of its demand.
func shownReason(reason string) string {
	if _, rest, found := phrase.ForDemand.Cut(reason); found {
		return "for " + withoutNumber(rest)
	}
	return reason
}

// choose returns the next order for a demand, which may be empty. Machines that a minimum lacks come first,
// since they would be added anyway.
func (s *search) choose(d int) order {
	if len(s.failed) > 0 && slices.Contains(s.failed, s.reason(d)) {
		return order{} // one more try would keep the machines that are to be returned now
	}

	options := s.candidates(d)
	wanting := slices.DeleteFunc(slices.Clone(options), func(o *option) bool { return o.lacking() == 0 })
	if o := s.chooseAmong(d, wanting); len(o.options) > 0 && o.withinMinimum() {
		return o
	}
	return s.chooseAmong(d, options)
}

func (s *search) chooseAmong(d int, options []*option) (best order) {
	if len(options) == 0 {
		return order{}
	}
	switch _, owed := s.trial.Shortfall(d); {
	case owed && s.c.now.Sub(s.c.bounded[s.demands[d].Number]) < boundedFor:
	case s.demands[d].Gang:
		best = s.cheapestSet(d, options)
	case owed:
		for _, o := range options {
			if whole := s.withShortfall(d, order{options: []*option{o}, size: 1}, o); whole.cheaperThan(best) {
				best = whole
			}
		}
	default:
		if o := s.cheapest(d, options); o != nil {
			best.options = []*option{o}
		}
	}

	if len(best.options) > 0 && s.owed[d] && s.retriesForAnother(d) {
		return order{} // it may count on those machines to cover the guarantees
	}
	return best
}

// addFor places the next order for a demand, and reports whether it could.
func (s *search) addFor(d int) bool {
	o := s.choose(d)
	if len(o.options) == 0 {
		return false
	}
	o.reason = s.reason(d)
	o.bounded = s.bounded[d]

	before := s.trial.Waiting(d)
	s.placeOnNew(d, s.order(o))
	if s.trial.Waiting(d) == before {
		return false
	}
	s.limits[d] = ""
	s.owedBy[d] = nil
	return true
}

// cheapest returns the type with the lowest price for the work that it would take, of this demand and
// the next ones. Among equals it takes the most work, and then is the smallest.
func (s *search) cheapest(d int, options []*option) (best *option) {
	most := 0.0
	for _, o := range options {
		mark, work := s.trial.Mark(), 0.0
		on := []int{s.imagine(o)}
		for e := d; e < min(d+1+lookAhead, len(s.demands)) && (e == d || work > 0); e++ {
			if o.p.serves(s.demands[e].Role) {
				if used, taken := s.trial.Place(e, on); len(used) > 0 {
					work += worth(taken)
				}
			}
		}
		s.trial.Undo(mark)
		if work > 0 && (best == nil || cmp.Or(compareRates(o.Price/work, best.Price/most), cmp.Compare(most, work), cmp.Compare(o.worth(), best.worth())) < 0) {
			best, most = o, work
		}
	}
	return best
}

// compareRates takes prices within a percent for equal.
func compareRates(a, b float64) int {
	if a <= b*1.01 && b <= a*1.01 {
		return 0
	}
	return cmp.Compare(a, b)
}

// cheapestSet returns the cheapest machines that complete a gang within the limits: of one type, or of
// all. It is empty if there are none.
func (s *search) cheapestSet(d int, options []*option) (best order) {
	for k := range len(options) + 1 {
		kinds := options
		if k < len(options) {
			kinds = options[k : k+1]
		}
		mark, first := s.trial.Mark(), s.trial.Slaves()
		on := slices.Clip(s.all)
		each := min(s.trial.Waiting(d), pool.MaxMachines)
		for _, o := range kinds {
			for range each {
				on = append(on, s.imagine(o))
			}
		}
		used := s.trial.PlaceUnbounded(d, on)
		s.trial.Undo(mark)
		if len(used) == 0 {
			continue
		}

		own := order{size: len(used)}
		for _, i := range used {
			if i >= first {
				own.options = append(own.options, s.types[i])
			}
		}
		if whole := s.withShortfall(d, own, kinds[0]); whole.cheaperThan(best) {
			best = whole
		}
	}
	return best
}

// refusalOf says which pool cannot have its part of some machines; empty if all can.
func refusalOf(set []*option) string {
	counts, prices := map[*budget]int{}, map[*budget]float64{} // looked up
	for _, o := range set {
		counts[o.budget]++
		prices[o.budget] += o.Price
		if why := o.refusal(counts[o.budget], prices[o.budget]); why != "" {
			return "pool " + o.p.def.Name + " " + why
		}
	}
	return ""
}
