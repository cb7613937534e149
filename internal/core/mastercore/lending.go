package mastercore

import (
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A slaveLending is what the leader knows of a slave that lends. Views share it, so it is replaced as
// a whole.
type slaveLending struct {
	report  message.Lending
	evicted uint64 // borrowers, since the slave registered with this leader
}

// firm returns the part of r that the allocator counts: all but a loan.
func (s *slave) firm(r resource.Resources) resource.Resources {
	return message.Firm(r, s.info.Resources)
}

func (s *slave) isLoan(r resource.Resources) bool { return message.IsLoan(r, s.info.Resources) }

// asksToLend reports whether the slave waits to hear that its master understands loans.
func (s *slave) asksToLend() bool { return s.program != nil && s.program.Lends }

// applyLending takes a slave's report of its spare. Nil means that it does not lend.
func (c *Core) applyLending(n uint32, s *slave, report *message.Lending) {
	if report == nil || len(s.info.Resources.Revocable()) > 0 {
		s.lending = nil
		c.planner.SetSpare(n, nil)
		return
	}
	next := slaveLending{report: *report}
	if s.lending != nil {
		next.evicted = s.lending.evicted
	}
	s.lending = &next
	c.planner.SetSpare(n, &planner.Spare{CPUs: report.CPUs, Mem: report.Mem, Warming: report.Wait > 0})
}

// countLoan notifies the planner when a borrower begins or ceases to hold its resources.
func (c *Core) countLoan(t *task, holds bool) {
	r, sign := c.tasks.resources.of(t.resources), int64(-1)
	if holds {
		sign = 1
		t.flags &^= taskBorrows
		if c.slaves.get(t.slave).isLoan(r) {
			t.flags |= taskBorrows
		}
	}
	if t.has(taskBorrows) {
		c.planner.Borrowed(t.slave, c.roleOf(t), r, sign)
	}
}

// countEviction counts a status that is about to be recorded, if it is a borrower's eviction.
func (c *Core) countEviction(t *task, s *slave, st *offer.Status) {
	evicted := st.State == offer.Killed && st.Reason == offer.ReasonContainerPreempted
	if !evicted || t.state.Terminal() || !s.isLoan(c.tasks.resources.of(t.resources)) {
		return
	}
	c.counts.evictions++
	if s.lending != nil {
		s.lending = &slaveLending{s.lending.report, s.lending.evicted + 1}
	}
	c.meterEviction(c.roleOf(t))
}

// refuseLoan returns why a task cannot use the borrowed resources that it names, or "".
func refuseLoan(s *slave, t *offer.Task, inGroup bool) string {
	if !s.isLoan(t.Resources) {
		return ""
	}
	loan := t.Resources.Revocable()
	notDisk := func(e resource.Resource) bool { return e.Name != resource.Disk || e.Volume != nil }
	switch {
	case loan.CPUs() == 0 || loan.Mem() == 0 || slices.ContainsFunc(t.Resources.NonRevocable(), notDisk):
		return "resources: are borrowed in part (allowed: borrowed cpus and mem, and at most plain disk beside them)"
	case inGroup || t.Gang != "" || t.Endless:
		return "resources: are borrowed for a group, a gang or a service (allowed: for a task that can be evicted alone)"
	}
	return ""
}

// keepCPUCap makes a task's request its limit if the slave would lift that cap, and admission rules bound
// it. They have judged only the limits that the task names.
func (r *acceptState) keepCPUCap(t *offer.Task) {
	lifted := r.capped && r.slave.program != nil && r.slave.program.BurstsCPU
	if lifted && !slices.ContainsFunc(t.Limits, func(l offer.Limit) bool { return l.Name == resource.CPUs }) {
		t.Limits = append(slices.Clip(t.Limits), offer.Limit{Name: resource.CPUs, Amount: t.Resources.CPUs()})
	}
}

// Lending is what one slave, or all together, can lend and have lent.
type Lending struct {
	Slaves          int  // that lend
	Warming         int  // of those, the ones that lend nothing yet
	Spare, Borrowed Load // Spare includes what is borrowed
	Evicted         uint64
}

// lendingOf visits the tasks of a slave only if it lends.
func (v *viewData) lendingOf(s *slave) (out Lending) {
	if s.lending == nil || s.state != slaveRegistered {
		return out
	}
	report := s.lending.report
	out = Lending{Slaves: 1, Spare: Load{CPUs: report.CPUs, Mem: report.Mem}, Evicted: s.lending.evicted}
	if report.Wait > 0 {
		out.Warming = 1
	}
	for slot := s.tasks.head; slot != 0; slot = v.tasks.get(slot).inSlave.next {
		if t := v.tasks.get(slot); t.has(taskHolds) && t.has(taskBorrows) {
			out.Borrowed.Add(LoadOf(resourcesAt(&v.resources, t.resources).Revocable()))
		}
	}
	return out
}

func (l *Lending) add(o Lending) {
	l.Slaves += o.Slaves
	l.Warming += o.Warming
	l.Spare.Add(o.Spare)
	l.Borrowed.Add(o.Borrowed)
}
