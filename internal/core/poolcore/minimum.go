package poolcore

import (
	"cmp"
	"slices"
	"sort"

	"github.com/meros-project/meros/internal/base/describe"
)

// makingWay is the record.Removed of a machine that yields its place.
const makingWay = "makes way for a machine that waiting work needs"

// lacking returns how many machines a pool lacks for its minimum.
func (b *budget) lacking() int { return max(0, b.p.def.Min-(b.machines-b.leaving)) }

// withinMinimum reports whether an order is small enough to take no pool beyond its minimum.
func (o order) withinMinimum() bool {
	return !slices.ContainsFunc(o.options, func(kind *option) bool { return kind.lacking() < len(o.options) })
}

// reachMinimum adds the cheapest machines that a pool lacks after the orders for waiting work.
func (s *search) reachMinimum(b *budget) {
	leavesSoon := func(m *machine) bool { return m.Removed == makingWay && s.c.now.Sub(m.Since) < firstWait }
	if b.refused && slices.ContainsFunc(b.p.machines, leavesSoon) { // work may need all the places that are becoming free
		return
	}
	for b.lacking() > 0 {
		var cheapest *option
		for _, o := range s.options {
			if o.budget == b && s.obstacle(o) == "" && (cheapest == nil || o.Price < cheapest.Price) {
				cheapest = o
			}
		}
		if cheapest == nil {
			return
		}
		s.order(order{options: []*option{cheapest}, reason: "for the minimum of " + describe.Count(b.p.def.Min, "machine")})
	}
}

// awaitsIdleTime reports whether a pool has an unused machine that has not been idle for long enough to make way.
func (s *search) awaitsIdleTime(p *group) bool {
	return slices.ContainsFunc(s.idle, func(i int) bool {
		m := s.owners[i]
		_, used := s.users[i]
		early := s.c.now.Sub(m.idleSince) < cmp.Or(p.def.IdleTime, shortestIdle)
		return m.Pool == p.def.Name && early && !used && !m.reserved()
	})
}

// makeWay finds machines that have outstayed their idle time, and whose places a demand needs.
func (s *search) makeWay(b *budget) {
	p := b.p
	providerFails := p.creations.failures+p.deletions.failures+p.listings.failures > 0
	awaitsAnswer := b.machines > len(p.machines)+len(p.unclaimed) || slices.ContainsFunc(p.machines, (*machine).unconfirmed)
	if !b.refused || b.leaving > 0 || awaitsAnswer || providerFails {
		return
	}

	var kept []int
	for _, i := range s.idle {
		m := s.owners[i]
		_, used := s.users[i]
		needed := used || m.wantedFor != "" || m.reserved()
		overdue := s.c.now.Sub(m.idleSince) >= cmp.Or(p.def.IdleTime, shortestIdle)
		wouldStay := b.machines <= p.def.Min || m.forGuarantee
		if m.Pool == p.def.Name && overdue && wouldStay && !needed {
			kept = append(kept, i)
		}
	}
	if len(kept) == 0 {
		return
	}
	slices.SortStableFunc(kept, func(i, j int) int { return cmp.Compare(s.owners[j].Price, s.owners[i].Price) })

	for d := 0; d < len(s.demands) && s.trial.Work() < maxWork; d++ {
		if s.trial.Waiting(d) == 0 {
			continue
		}
		useless := slices.DeleteFunc(slices.Clone(kept), func(i int) bool { return s.trial.Holds(d, i) })
		for _, list := range [][]int{useless, kept} {
			if len(list) == 0 || !s.fitsWithout(d, b, list) {
				continue
			}
			fewest := sort.Search(len(list), func(n int) bool { return s.fitsWithout(d, b, list[:n]) })
			for _, i := range list[:fewest] {
				b.yielding = append(b.yielding, s.owners[i])
			}
			return
		}
	}
}

// fitsWithout reports whether a demand would get its whole order if some idle slaves of a pool were gone.
func (s *search) fitsWithout(d int, b *budget, slaves []int) bool {
	budgetWas, allWas, limitWas, mark := *b, s.all, s.limits[d], s.trial.Mark()
	s.all = slices.DeleteFunc(slices.Clone(s.all), func(i int) bool { return slices.Contains(slaves, i) })
	for _, i := range slaves {
		b.machines--
		b.cost -= s.owners[i].Price
		s.trial.Withdraw(s.owners[i].unreserved())
	}

	b.swapping = true
	fits := len(s.choose(d).options) > 0

	*b = budgetWas
	s.all = allWas
	s.limits[d] = limitWas
	s.trial.Undo(mark)
	return fits
}
