package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// lendEvery bounds how often reports of spare cause a pass.
const lendEvery = time.Second

// lending is the ledger of what slaves can lend, and of what tasks and grants have borrowed. None of
// it is in the allocator or in a timeline, so it changes no share and no plan.
type lending struct {
	slaves  table[lender]      // those that lend or have loans
	byRole  map[string]amounts // with the roles below; looked up
	roles   []string           // the keys of byRole
	demands int                // that may borrow
	market  market
}

// A lender is one slave's entry. It has only cpus and mem.
type lender struct {
	spare, lent    amounts
	lends, warming bool
}

func (l *lender) left() amounts { return l.spare.plus(l.lent, -1) }

// loanOf returns the cpus and mem of some amounts.
func loanOf(a amounts) amounts { return amounts{a[0], a[1]} }

// dropIfIdle removes the entry of a slave that neither lends nor has a loan.
func (l *lending) dropIfIdle(slave uint32) {
	if *l.slaves.at(slave) == (lender{}) {
		l.slaves.remove(slave)
	}
	if len(l.slaves.rows) == 0 {
		l.market = market{} // no survey follows
	}
}

// count adds a loan to the ledger, or takes it off.
func (l *lending) count(slave uint32, role string, loan amounts, sign int64) {
	s := l.slaves.ensure(slave)
	s.lent = s.lent.plus(loan, sign)
	l.dropIfIdle(slave)
	for _, name := range lineage(role) {
		before, known := l.byRole[name]
		if !known {
			l.roles = append(l.roles, name)
		}
		l.byRole[name] = before.plus(loan, sign)
		if l.byRole[name] == (amounts{}) {
			delete(l.byRole, name)
			l.roles = slices.DeleteFunc(l.roles, func(other string) bool { return other == name })
		}
	}
}

// A Spare is what a slave can lend, including what it has lent.
type Spare struct {
	CPUs, Mem resource.Scalar
	Warming   bool // it has not watched its tasks for long enough
}

// SetSpare takes a slave's report; nil means that it does not lend.
func (p *Planner) SetSpare(slave uint32, spare *Spare) {
	if spare == nil && p.lending.slaves.find(slave) == nil {
		return
	}
	s := p.lending.slaves.ensure(slave)
	was := *s
	*s = lender{lent: s.lent}
	if spare != nil {
		bounded := func(x resource.Scalar) int64 { return min(max(int64(x), 0), maxAmount) }
		s.spare = amounts{bounded(spare.CPUs), bounded(spare.Mem)}
		s.lends, s.warming = true, spare.Warming
	}
	if *s != was && p.lending.demands > 0 {
		p.wake(nextMultiple(p.now, lendEvery))
	}
	p.lending.dropIfIdle(slave)
}

// Borrowed must see every task that begins to hold a loan, and with sign -1 every one that stops.
func (p *Planner) Borrowed(slave uint32, role string, loan resource.Resources, sign int64) {
	if p.alloc == nil {
		return
	}
	p.start()
	p.lending.count(slave, role, loanOf(amountsOf(loan)), sign)
	p.Changed()
}

// evictOverLimits preempts the youngest borrowers of each role that is over its limit with them.
func (p *Planner) evictOverLimits() {
	if state := p.cluster.State(); !state.Quotas || state.OnHold {
		return
	}
	for _, role := range p.lending.roles {
		excess := p.quota.excessOverLimit(role)
		if excess == (amounts{}) {
			continue
		}
		why := offer.Refuse(offer.ReasonContainerPreempted, "evicted from borrowed room: role "+short(role)+" has reached its limit")
		for _, t := range p.borrowersIn(role) {
			rest := excess.plus(amountsOf(t.Resources), -1)
			if rest != excess && !t.Killed {
				p.cluster.Preempt(t.Number, why)
			}
			excess = rest
		}
	}
}

// borrowersIn lists the borrowers of a role and those below it: first those that are being killed, then
// the youngest.
func (p *Planner) borrowersIn(role string) (tasks []Task) {
	for _, r := range p.lending.slaves.rows {
		if r.value.lent != (amounts{}) {
			tasks = p.cluster.Tasks(Borrowers, r.number, tasks)
		}
	}
	tasks = slices.DeleteFunc(tasks, func(t Task) bool { return !within(t.Role, role) })
	slices.SortStableFunc(tasks, func(a, b Task) int {
		return cmp.Or(count(b.Killed)-count(a.Killed), cmp.Compare(b.Started, a.Started))
	})
	return tasks
}
