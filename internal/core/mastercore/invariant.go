package mastercore

import (
	"slices"

	"github.com/meros-project/meros/internal/base/invariant"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Check returns the first violated invariant as an *invariant.Violation. Its time is proportional
// to the whole state, so it is for tests and for a master that is about to exit.
func (c *Core) Check() error {
	free := make([]resource.Resources, c.slaves.size()) // by the slave's position
	for _, check := range []func() error{c.checkOutstanding, func() error { return c.checkSlaves(free) }, c.checkFrameworks, c.checkIndex, c.checkReferences,
		func() error { return c.checkAllocator(free) }, c.checkQueries, c.checkPlanner, func() error { return c.slaveList.check(c) },
		c.checkBudgetCounts} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// checkOutstanding verifies R2 and R9: each offer is listed once, for a role of a connected
// framework, on a connected and active slave.
func (c *Core) checkOutstanding() (err error) {
	c.offers.Scan(func(n uint64, o *outstanding) bool {
		f, s := c.frameworks.get(o.framework), c.slaves.get(o.slave)
		switch {
		case n != o.number || n > c.nextOffer || o.id != c.offerID(n):
			err = invariant.Violated("R2", "offer %d has the id %s", n, o.id)
		case f.state != frameworkLive || f.conn == 0:
			err = invariant.Violated("R2", "offer %s is outstanding for %s, which is not connected", o.id, f.info.ID)
		case !s.offerable():
			err = invariant.Violated("R2", "offer %s is of slave %s, which is not connected, does not hear, is silent or is not active", o.id, s.info.ID)
		case !slices.Contains(f.info.Roles, o.role):
			err = invariant.Violated("R9", "offer %s is for role %s, which %s does not have", o.id, o.role, f.info.ID)
		case count(f.offers, n) != 1 || count(s.offers, n) != 1:
			err = invariant.Violated("R2", "offer %s is listed %d and %d times", o.id, count(f.offers, n), count(s.offers, n))
		}
		return err == nil
	})
	return err
}

// count is how often an ascending list has a number.
func count(list []uint64, n uint64) int {
	from, _ := slices.BinarySearch(list, n)
	to, _ := slices.BinarySearch(list, n+1)
	return to - from
}

// checkSlaves verifies R1: used and offered resources fit in each slave's total without overlap. It
// fills in free.
func (c *Core) checkSlaves(free []resource.Resources) error {
	var have counts
	waiting := map[uint32]int{}
	for n, s := range c.slaves.all() {
		if s.state == slaveRecovering || s.state == slaveRegistered {
			have.admitted++
		}
		if s.state == slaveRecovering {
			have.recovering++
		}
		if s.state == slaveUnreachable {
			have.unreachable++
		}
		if s.silent {
			have.silent++
		}
		if s.extra != nil {
			have.queries += len(s.extra.queries)
			for _, q := range s.extra.queries {
				waiting[q.framework]++
			}
		}
		if err := c.checkSlave(n, s); err != nil {
			return err
		}
		var ok bool
		if free[c.slaves.position(n)], ok = c.leftOn(s); !ok && !s.overcommitted {
			return invariant.Violated("R1", "slave %s: more than %v is used and offered", s.info.ID, s.info.Resources)
		}
	}
	if have.admitted != c.counts.admitted || have.recovering != c.counts.recovering || have.silent != c.counts.silent ||
		have.unreachable != c.counts.unreachable {
		return invariant.Violated("S4", "slaves are counted as %+v but are %+v", c.counts, have)
	}
	for n, f := range c.frameworks.all() {
		if f.deferredQueries != waiting[n] || have.queries != c.counts.queries {
			return invariant.Violated("T8", "framework %d waits for slaves with %d questions, of %d; counted are %+v", n, waiting[n], have.queries, c.counts)
		}
	}
	return nil
}

func (c *Core) checkSlave(n uint32, s *slave) error {
	if s.conn != 0 && (s.state != slaveRegistered || !c.connBelongsTo(s.conn, connSlave, n)) {
		return invariant.Violated("S4", "slave %d holds connection %d in state %d", n, s.conn, s.state)
	}
	tasks := 0
	for slot := s.tasks.head; slot != 0; {
		t := c.tasks.records.get(slot)
		tasks++
		if !t.has(taskLive) || t.slave != n {
			return invariant.Violated("T1", "task %s is listed on slave %d, which does not have it", t.id(), n)
		}
		if t.has(taskLeaseExpired) && !t.state.Terminal() {
			return invariant.Violated("T2", "task %s was told gone and is %v", t.id(), t.state)
		}
		if t.lease > 0 && !t.state.Terminal() && s.leaseDue == 0 && !c.confirm.inFlight && len(c.confirm.expired) == 0 {
			return invariant.Violated("T13", "nobody looks whether the lease of task %s is over", t.id())
		}
		if holds := s.state == slaveRegistered && !t.latest.Terminal() && t.state != offer.Unreachable; t.has(taskHolds) != holds {
			return invariant.Violated("R1", "task %s of slave %s in state %v: holds resources is %v", t.id(), s.info.ID, t.latest, t.has(taskHolds))
		}
		slot = t.inSlave.next
	}
	if tasks != s.tasks.count {
		return invariant.Violated("T1", "slave %s has %d tasks and counts %d", s.info.ID, tasks, s.tasks.count)
	}
	for i := range s.orphans {
		r := &s.orphans[i]
		if s.state != slaveRegistered || r.framework == "" || (r.task == "") == (r.executor == "") {
			return invariant.Violated("R11", "slave %s in state %d still runs %+v", s.info.ID, s.state, r.orphanKey)
		}
	}
	if !slices.IsSorted(s.offers) {
		return invariant.Violated("R2", "slave %s lists its offers out of order: %v", s.info.ID, s.offers)
	}
	for _, number := range s.offers {
		if _, found := c.offers.Get(number); !found {
			return invariant.Violated("R2", "slave %s lists offer %d, which is not outstanding", s.info.ID, number)
		}
	}
	return nil
}

func (c *Core) checkFrameworks() error {
	away, live := 0, 0
	for n, f := range c.frameworks.all() {
		if f.state == frameworkLive && f.conn == 0 {
			away++
			if f.deadline == 0 && !f.busy && !f.onHold {
				return invariant.Violated("F2", "framework %s is away without a deadline", f.info.ID)
			}
		}
		if f.removal != nil && !f.busy {
			return invariant.Violated("F5", "framework %s is to be removed, and nobody will", f.info.ID)
		}
		if f.nextUpdate != nil && (!f.busy || f.conn == 0) {
			return invariant.Violated("F1", "framework %s has said something of itself that nobody will propose", f.info.ID)
		}
		if f.conn != 0 && !c.connBelongsTo(f.conn, connFramework, n) {
			return invariant.Violated("F1", "framework %s holds connection %d", f.info.ID, f.conn)
		}
		for _, sub := range f.standbys { // F8: every standby gets its turn
			if cn := c.conns[sub.conn]; cn == nil || cn.standbyFor != n || !cn.pending || f.standbyDue == 0 || f.state != frameworkLive {
				return invariant.Violated("F8", "connection %d stands by for framework %s, and nobody looks at it", sub.conn, f.info.ID)
			}
		}
		if !slices.IsSorted(f.offers) {
			return invariant.Violated("R2", "framework %s lists its offers out of order", f.info.ID)
		}
		if f.state != frameworkLive && (f.tasks.count > 0 || len(f.offers) > 0) {
			return invariant.Violated("F5", "framework %d is retired and has %d tasks and %d offers", n, f.tasks.count, len(f.offers))
		}
		tasks := 0
		for slot := f.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inOwner.next {
			tasks++
			if t := c.tasks.records.get(slot); t.framework != n || !t.has(taskLive) {
				return invariant.Violated("T1", "task %s is listed for framework %d, which does not have it", t.id(), n)
			}
		}
		live += tasks
		ended := 0
		for slot := f.ended.head; slot != 0; slot = c.tasks.records.get(slot).inOwner.next {
			ended++
		}
		if tasks != f.tasks.count || ended != f.ended.count || ended > c.cfg.MaxCompletedTasks {
			return invariant.Violated("T1", "framework %s has %d and %d tasks and counts %d and %d", f.info.ID, tasks, ended, f.tasks.count, f.ended.count)
		}
	}
	if away != c.counts.away {
		return invariant.Violated("F2", "%d frameworks are away and %d are counted", away, c.counts.away)
	}
	return nil
}

// checkIndex is T5: one live task for each framework and id, found under it.
func (c *Core) checkIndex() error {
	indexed := 0
	for n, f := range c.frameworks.all() {
		for slot := f.tasks.head; slot != 0; {
			t := c.tasks.records.get(slot)
			found := c.tasks.find(n, t.id())
			if !t.has(taskDuplicate) {
				indexed++
				if found != slot {
					return invariant.Violated("T5", "task %s of %s is not found under its id", t.id(), f.info.ID)
				}
			}
			slot = t.inOwner.next
		}
	}
	for slot := range c.killing { // in any order
		if t := c.tasks.records.get(slot); !t.has(taskLive) {
			return invariant.Violated("T7", "task %s has ended and is still to be killed", t.id())
		}
	}
	if indexed != c.tasks.indexed {
		return invariant.Violated("T5", "%d tasks are live and %d are indexed", indexed, c.tasks.indexed)
	}
	return nil
}

// checkReferences compares the counts of interned resources and roles with the tasks that refer to them.
func (c *Core) checkReferences() error {
	resources, roles := map[uint32]uint32{}, map[uint32]uint32{}
	for slot := uint32(1); slot < c.tasks.next; slot++ {
		if t := c.tasks.records.get(slot); t != nil && t.flags&(taskLive|taskDone) != 0 {
			resources[t.resources]++
			roles[t.role]++
		}
	}
	for h := uint32(1); h < c.tasks.resources.next; h++ {
		if refs := c.tasks.resources.entries.get(h).refs; refs != resources[h] {
			return invariant.Violated("R5", "resources %d are referred to %d times and count %d", h, resources[h], refs)
		}
	}
	for h := uint32(1); h < c.tasks.roles.next; h++ {
		if refs := c.tasks.roles.entries.get(h).refs; refs != roles[h] {
			return invariant.Violated("R5", "role %d is referred to %d times and counts %d", h, roles[h], refs)
		}
	}
	return nil
}

// checkAllocator is R4: allocator and master agree on what is free.
func (c *Core) checkAllocator(free []resource.Resources) error {
	if a, ok := c.cfg.Allocator.(interface{ Check() error }); ok {
		if err := a.Check(); err != nil {
			return invariant.Violated("R4", "allocator: %v", err)
		}
	}
	a, ok := c.cfg.Allocator.(interface {
		Free(id offer.SlaveID) resource.Resources
	})
	if !ok {
		return nil
	}
	for n, s := range c.slaves.all() {
		if !s.allocated || s.overcommitted {
			continue
		}
		want, have := withoutPorts(free[c.slaves.position(n)].NonShared(), s.busyPorts), a.Free(s.info.ID)
		if p := &c.recoveries; p.slave == s.info.ID {
			for range p.times {
				have = have.Add(p.resources.NonShared())
			}
		}
		if !want.Equal(have) {
			return invariant.Violated("R4", "slave %s: %v is free, the allocator has %v", s.info.ID, want, have)
		}
	}
	return c.checkShared()
}

// checkShared is R4 for shared volumes, which are never used up: each is held as often as it is used and offered.
func (c *Core) checkShared() error {
	a, ok := c.cfg.Allocator.(interface {
		HeldShared(id offer.SlaveID) int
	})
	if !ok {
		return nil
	}
	times := func(r resource.Resources) (n int) {
		for i := range r {
			if r[i].Shared {
				n += r[i].Count()
			}
		}
		return n
	}
	for _, s := range c.slaves.all() {
		if !s.allocated || s.overcommitted || !hasShared(s.info.Resources) {
			continue
		}
		want := 0
		for _, u := range c.usedOn(s) {
			want += times(u.Resources)
		}
		for _, number := range s.offers {
			o, _ := c.offers.Get(number)
			want += times(o.resources)
		}
		if p := &c.recoveries; p.slave == s.info.ID {
			want += int(p.times) * times(p.resources)
		}
		if have := a.HeldShared(s.info.ID); have != want {
			return invariant.Violated("R4", "slave %s: shared volumes are used and offered %d times, the allocator has %d", s.info.ID, want, have)
		}
	}
	return nil
}

// connBelongsTo reports whether a connection is that of slave or framework n.
func (c *Core) connBelongsTo(id ConnID, kind connKind, n uint32) bool {
	cn := c.conns[id]
	return cn != nil && cn.kind == kind && cn.of == n
}

// checkQueries verifies T8: every unanswered query is counted, and a leader check is in flight or
// scheduled.
func (c *Core) checkQueries() error {
	p := &c.confirm
	if c.done {
		return nil
	}
	open, inFlight := len(p.queries), 0
	for _, x := range c.proposals { // a sum, in any order
		if done, ok := x.then.(*leaderCheck); ok {
			open += len(done.queries)
			inFlight++
		}
	}
	for _, j := range c.jobs {
		if a, ok := j.(*answerJob); ok {
			open += len(a.queries)
		}
	}
	switch {
	case open != p.open || open > c.cfg.MaxAllQuestions:
		return invariant.Violated("T8", "%d questions are open and %d are counted", open, p.open)
	case inFlight > 1 || p.inFlight != (inFlight == 1):
		return invariant.Violated("T8", "%d confirmations are under way, which is noted as %v", inFlight, p.inFlight)
	case len(p.queries) > 0 && !p.inFlight && p.timer == 0:
		return invariant.Violated("T8", "%d questions wait and nothing is done about them", len(p.queries))
	}
	return nil
}
