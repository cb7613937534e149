package poolcore

import (
	"math"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/offer/resource"
)

// boundedFor is how long guarantees must bound a demand before machines are added for them. A lent
// guarantee looks unlent for up to three seconds when its role asks for plain offers.
const boundedFor = 5 * time.Second

// refusalLag is how long a framework may still act as if a refused machine were coming.
const refusalLag = 15 * time.Second

// machinesFor returns how many machines of a size add up to lack.
func machinesFor(lack, size resource.Quantities) (n int) {
	for _, q := range lack {
		each := size.Get(q.Name)
		if each == 0 {
			return math.MaxInt
		}
		n = max(n, int(min((q.Amount+each-1)/each, math.MaxInt32)))
	}
	return n
}

// withShortfall returns an order of a demand's own machines together with the cheapest that the
// guarantees of other roles then lack. It is empty if those would outnumber the demand's slaves.
func (s *search) withShortfall(d int, own order, asked *option) (best order) {
	w := &s.demands[d]
	if !s.allows(d, own) {
		return order{}
	}
	lack, _ := s.trial.Shortfall(d)
	for _, o := range own.options {
		lack = lack.Sub(o.unreserved())
	}
	if len(lack) == 0 {
		return own
	}

	for _, o := range s.options {
		further := machinesFor(lack, o.unreserved())
		futile := s.c.now.Before(s.c.futile[pairing{w.Number, o.p.def.Name, o.Name}])
		if further > min(s.trial.Waiting(d), o.p.def.Max) || !o.p.serves(w.Role) || futile {
			continue
		}
		s.noteRefusal(d, o)

		whole := own
		if !w.Gang { // enough of its tasks to justify the further machines
			whole = order{options: slices.Repeat(own.options, further), size: further}
		}
		whole.options = slices.Concat(whole.options, slices.Repeat([]*option{o}, further))
		whole.size += further
		if whole.cheaperThan(best) && s.obstacle(o) == "" && s.allows(d, whole) && s.slavesUsed(d, whole) >= further {
			best = whole
		}
	}

	if len(best.options) == 0 && s.refusedBy[d] == nil {
		s.limits[d] = "pool " + asked.p.def.Name + " adds nothing while the guarantees of other roles would take it"
		s.owedBy[d] = asked
	}
	return best
}

// retriesForAnother reports whether a refused type is on order again, or was until a moment ago, and not
// for demand d. Such machines will probably never come.
func (s *search) retriesForAnother(d int) bool {
	own := s.reason(d)
	isRetry := func(o *option, ordered time.Time) bool { return ordered.Sub(o.p.avoided[o.Name].until) < avoidFor }

	for _, o := range s.options {
		if refusal := o.p.avoided[o.Name]; refusal.added != own && refusal.until.Sub(s.c.now) > avoidFor-refusalLag {
			return true
		}
	}
	for i := s.real; i < s.trial.Slaves(); i++ {
		if m := s.owners[i]; m != nil && m.unconfirmed() && m.Added != own && isRetry(s.types[i], m.Created) {
			return true
		}
	}
	for _, next := range s.orders {
		if next.reason != own && slices.ContainsFunc(next.options, func(o *option) bool { return isRetry(o, s.c.now) }) {
			return true
		}
	}
	return false
}

// slavesUsed returns on how many slaves a demand would start with an order.
func (s *search) slavesUsed(d int, o order) int {
	defer s.trial.Undo(s.trial.Mark())
	on := slices.Clip(s.all)
	for _, kind := range o.options {
		on = append(on, s.imagine(kind))
	}
	used, _ := s.trial.Place(d, on)
	return len(used)
}

func (o *option) unreserved() resource.Quantities {
	return planner.Unreserved(o.template.Resources, o.overhead)
}

func (m *machine) unreserved() resource.Quantities {
	return planner.Unreserved(m.slave().Size, m.slave().Overhead)
}

// claimShortfall makes a placed demand the user of the empty slaves without which guarantees would bar it.
func (s *search) claimShortfall() {
	if len(s.placed) == 0 {
		return
	}
	withdraw := func(slave int, size resource.Quantities) {
		if _, used := s.users[slave]; used {
			return
		}
		for _, d := range s.placed {
			if s.trial.ReliesOn(d, size) {
				s.use(d, slave)
				s.awaitsShortfall = s.awaitsShortfall || slave >= s.real
				return
			}
		}
		s.trial.Withdraw(size)
	}

	defer s.trial.Undo(s.trial.Mark())
	for i := s.real; i < s.trial.Slaves(); i++ {
		withdraw(i, s.types[i].unreserved())
	}
	for _, i := range s.idle {
		if m := s.owners[i]; !m.reserved() {
			withdraw(i, m.unreserved())
		}
	}
}

// keepForGuarantees keeps idle machines that unlent guarantees need: at most one for each busy machine
// that was added for the same demand.
func (s *search) keepForGuarantees() {
	busy := map[string]int{} // by record.Added; looked up
	var idle []*machine
	for _, p := range s.c.pools {
		for _, m := range p.machines {
			m.forGuarantee = false
			if m.Bounded && m.slave().Work > 0 {
				busy[m.Added]++
			}
		}
		idle = append(idle, p.idleMachines()...)
	}
	for _, m := range idle {
		switch {
		case busy[m.Added] == 0:
		case s.trial.Guaranteed(m.unreserved()):
			m.forGuarantee = true
			busy[m.Added]--
		default:
			s.trial.Withdraw(m.unreserved())
		}
	}
}
