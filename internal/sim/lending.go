package sim

import (
	"hash/fnv"
	"regexp"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// LendConfig is a world of DemandConfig in which slaves lend, and some demands borrow.
func LendConfig(seed uint64) Config {
	c := DemandConfig(seed)
	c.LendHistory = 2 * time.Minute
	return c
}

// evictionPatience is how long a sound slave may leave borrowers beside too little memory (D8).
const evictionPatience = 20 * time.Second

// A loanWatch is a machine's kernel as lending sees it.
type loanWatch struct {
	shortSince int64 // since when memory is short beside borrowers; zero if it is not
}

// lendHistory is the slave's setting in its present life. In a campaign every third slave never
// lends, and the others are now and then restarted without the setting.
func (s *slave) lendHistory() time.Duration {
	if s.w.cfg.Use == nil && (s.number%3 == 2 || s.life%5 == 4) {
		return 0
	}
	return s.w.cfg.LendHistory
}

// beginMeasuring samples the machine's use for as long as the present process lives.
func (s *slave) beginMeasuring() {
	s.loans = loanWatch{}
	history, life := s.lendHistory(), s.life
	var sample func()
	sample = func() {
		if s.life != life || !s.alive {
			return
		}
		if s.ready() {
			m := s.measure()
			s.checkEviction(m)
			s.step(m)
		}
		s.w.after(history/60, sample)
	}
	if history > 0 {
		s.w.after(history/60, sample)
	}
}

func (s *slave) measure() slavecore.Measured {
	w := s.w
	m := slavecore.Measured{TotalMem: s.resources.Mem()}
	use := w.cfg.Use
	if use == nil {
		m.TotalMem = 256 * s.resources.CPUs() // as the demands have it, so that memory can run short
		use = s.burstyUse
	}
	for _, c := range s.runtime.all {
		switch {
		case !c.running || c.info == nil:
		case isBorrowed(c.info.Resources):
			m.BorrowerMem += c.info.Resources.Mem()
		default:
			cpus, mem := use(c.info, w.now)
			m.OwnerCPUs += resource.Scalar(cpus * float64(c.info.Resources.CPUs()))
			m.OwnerMem += resource.Scalar(mem * float64(c.info.Resources.Mem()))
		}
	}
	return m
}

// burstyUse is a fifth of the request, and all of it on the whole slave in one minute of eight.
func (s *slave) burstyUse(_ *offer.Task, now time.Time) (cpus, mem float64) {
	h := fnv.New32a()
	h.Write([]byte(now.Truncate(time.Minute).String() + s.id))
	if h.Sum32()>>8%8 == 0 {
		return 1, 1
	}
	return 0.2, 0.2
}

// isBorrowed holds because no simulated slave has revocable resources of its own.
func isBorrowed(r resource.Resources) bool { return len(r.Revocable()) > 0 }

// checkEviction sees that borrowers go when memory is short (D8).
func (s *slave) checkEviction(m slavecore.Measured) {
	w := s.w
	short := m.BorrowerMem > 0 && m.OwnerMem+m.BorrowerMem > m.TotalMem*95/100
	switch since := s.loans.shortSince; {
	case !short:
		s.loans.shortSince = 0
	case since == 0 || !s.sound(s.life, since):
		s.loans.shortSince = w.ns
	case w.ns-since > int64(evictionPatience):
		w.violate("D8", "%s has had owners at %v and borrowers at %v of its %v mem for %v", s.id, m.OwnerMem, m.BorrowerMem, m.TotalMem, evictionPatience)
	}
}

// evicted sees a slave evict a task: it is never an owner (D8).
func (h *history) evicted(s *slave, note slavecore.Note) {
	if note.Event != "borrower evicted" {
		return
	}
	h.w.counts.Evictions++
	if r := h.find(note.Framework, note.Task); r != nil && r.slave == s && r.launched && !isBorrowed(r.resources) {
		h.w.violate("D8", "%s evicts %s, which has not borrowed %v", s.id, r.key, r.resources)
	}
}

// lent sees a loan: only a demand that may borrow gets one (D7).
func (x *demandWatch) lent(d *knownDemand, o *offer.Offer) {
	w := x.r.m.w
	w.counts.Loans++
	if !d.Borrow || o.Resources.Revocable().Mem() == 0 || o.Resources.NonRevocable().CPUs() > 0 {
		w.violate("D7", "%s lends %v on %s to %s, whose Borrow is %v", x.r.m.id, o.Resources, o.SlaveID, d.ID, d.Borrow)
	}
}

var roleOverLimit = regexp.MustCompile(`role "(.*)" has reached its limit$`)

// checkLimitEviction sees a leader preempt a task for a role's limit, and not for a demand. The task must
// borrow in that role, and the role must still exceed its limit without the borrowers that are leaving (D4).
func (x *demandWatch) checkLimitEviction(victim taskKey, role string) {
	w, v := x.r.m.w, x.r.core.Look()
	within := func(r string) bool { return r == role || resource.IsDescendant(r, role) }
	used, borrows := heldBesideTasks(v, within), false
	for t := range v.Tasks() {
		key := taskKey{t.Framework, t.ID}
		leaving := isBorrowed(t.Resources) && x.killed[key]
		if within(t.Role) && !t.Latest.Terminal() && !leaving {
			used = used.Add(t.Resources.Unreserved())
			borrows = borrows || key == victim && isBorrowed(t.Resources)
		}
	}
	if !borrows {
		w.violate("D4", "%s evicts %s for the limit of role %s, in which it does not borrow", x.r.m.id, victim.task, role)
		return
	}
	exceeded := func(limit resource.Quantity) bool { return used.Quantities().Get(limit.Name) > limit.Amount }
	for r := range v.Roles() {
		if r.Role == role && slices.ContainsFunc(r.Limit, exceeded) {
			return
		}
	}
	w.violate("D4", "%s evicts %s for the limit of role %s, which is within it with %v", x.r.m.id, victim.task, role, used)
}

// heldBesideTasks returns what else counts against the limits of some roles.
func heldBesideTasks(v *mastercore.View, within func(role string) bool) (held resource.Resources) {
	for s := range v.Slaves() {
		held = held.Add(s.Resources.Filter(func(r resource.Resource) bool { return r.Reserved() && within(r.Role()) }))
		for _, e := range s.Executors {
			if within(e.Role) {
				held = held.Add(e.Resources.Unreserved())
			}
		}
		for _, orphan := range s.Remnants {
			if within(orphan.Role) {
				held = held.Add(orphan.Resources.Unreserved())
			}
		}
	}
	return held
}
