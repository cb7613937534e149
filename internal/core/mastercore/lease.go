package mastercore

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// A deferredQuery is a reconciliation or kill of an unknown task on a slave that is recovering or
// unreachable. It is answered when the slave re-registers or is given up, or when the task's lease
// expires.
type deferredQuery struct {
	framework uint32
	task      offer.TaskID
	lease     time.Duration // zero: none
	kill      bool
}

func leaseSeconds(d time.Duration) uint16 {
	return uint16((min(max(d, 0), offer.MaxLease) + time.Second - 1) / time.Second)
}

func (t *task) leaseTime() time.Duration { return time.Duration(t.lease) * time.Second }

// renew queues a slave's lease renewal. It is granted after a leader check.
func (c *Core) renew(n uint32, s *slave, seq uint64) {
	if s.renewal == 0 {
		c.confirm.renewals = append(c.confirm.renewals, n)
	}
	s.renewal = max(seq, 1)
	c.proposeConfirmation()
}

// markLeasesRenewed records that the slave's leases may count from as late as now.
func (c *Core) markLeasesRenewed(n uint32, s *slave) {
	s.leasedAt = c.tick
	if s.leaseDue == 0 {
		c.watchLeases(n, s)
	}
}

// leaseExpiry returns when a lease has certainly expired on the slave. This reign granted none
// after s.leasedAt, and earlier reigns none after moment 0.
func (s *slave) leaseExpiry(lease time.Duration) moment {
	return s.leasedAt + moment(lease+offercheck.LeaseMargin(lease))
}

// firstLeaseExpiry returns the earliest expiry among the slave's tasks and deferred queries, or
// zero.
func (c *Core) firstLeaseExpiry(s *slave) (first moment) {
	earlier := func(lease time.Duration) {
		if at := s.leaseExpiry(lease); first == 0 || at < first {
			first = at
		}
	}
	for slot := s.tasks.head; slot != 0; {
		t := c.tasks.records.get(slot)
		if t.lease > 0 && !t.state.Terminal() {
			earlier(t.leaseTime())
		}
		slot = t.inSlave.next
	}
	if s.extra != nil {
		for i := range s.extra.queries {
			if lease := s.extra.queries[i].lease; lease > 0 {
				earlier(lease)
			}
		}
	}
	return first
}

// watchLeases sets the timer for the slave's first lease expiry.
func (c *Core) watchLeases(n uint32, s *slave) {
	s.leaseDue = c.firstLeaseExpiry(s)
	if s.leaseDue != 0 {
		c.timers.set(timerLease, uint64(n), s.leaseDue)
	}
}

// handleLeaseTimer handles the lease timer. It requests a leader check if a lease was not renewed
// meanwhile.
func (c *Core) handleLeaseTimer(n uint32, s *slave) {
	s.leaseDue = 0
	if first := c.firstLeaseExpiry(s); first == 0 || first > c.tick {
		c.watchLeases(n, s)
		return
	}
	c.confirm.expired = append(c.confirm.expired, n)
	c.proposeConfirmation()
}

// expireLeases reports as gone the tasks whose leases had expired by at, a time at which this
// master is known to have led. It then closes the slave's connection, so that no lease is renewed
// before the slave has re-registered its tasks.
func (c *Core) expireLeases(n uint32, s *slave, at moment) {
	found := false
	for slot := s.tasks.head; slot != 0; {
		t := c.tasks.records.mut(slot)
		if t.lease > 0 && !t.state.Terminal() && s.leaseExpiry(t.leaseTime()) <= at {
			found = true
			c.expireTask(slot, s)
		}
		slot = t.inSlave.next
	}
	c.answerExpiredQueries(n, s, at)
	if found && s.conn != 0 {
		c.emit(Close{s.conn, offer.Refuse(offer.ReasonLeaseExpired, "the slave did not renew the leases of its tasks")})
		c.handleSlaveDisconnect(n, s)
	}
	c.watchLeases(n, s)
}

// expireTask ends a task whose lease has expired. The record stays until the slave returns, because
// the slave may not know yet.
func (c *Core) expireTask(slot uint32, s *slave) {
	t := c.tasks.records.mut(slot)
	end := offer.Gone
	if t.latest.Terminal() { // the slave reported an end that the framework has not seen
		end = t.latest
	}
	c.setByMaster(t, end, offer.ReasonLeaseExpired, "its lease of "+t.leaseTime().String()+" was not renewed")
	t.flags |= taskLeaseExpired
	t.unacked = false
	c.releaseTask(t, s)
	c.note(Note{Event: "lease over", Slave: s.info.ID, Framework: c.frameworks.get(t.framework).info.ID, Task: t.id(), Reason: offer.ReasonLeaseExpired})
	c.sendMasterStatus(slot, s)
}

// deferReconcile defers a query about an unknown task until its slave returns. The framework
// supplies the task's lease.
func (c *Core) deferReconcile(f uint32, n uint32, s *slave, ref message.TaskRef) {
	q := deferredQuery{framework: f, task: ref.Task, lease: time.Duration(leaseSeconds(ref.Lease)) * time.Second}
	if offercheck.ValidateLease(ref.Lease) != nil || offer.ValidateID("task id", string(ref.Task)) != nil {
		return
	}
	if !c.deferQuery(s, q, nil) {
		c.confirm.dropped++
		return
	}
	if at := s.leaseExpiry(q.lease); q.lease > 0 && (s.leaseDue == 0 || at < s.leaseDue) {
		s.leaseDue = at
		c.timers.set(timerLease, uint64(n), at)
	}
}

// deferQuery stores a query until its slave returns. It returns false if a per-slave, per-framework
// or global limit is reached.
func (c *Core) deferQuery(s *slave, q deferredQuery, policy *offer.KillPolicy) bool {
	more, f := s.ensureExtra(), c.frameworks.mut(q.framework)
	if _, known := more.killPolicies[q]; !known {
		if more.queryCounts[q.framework] >= c.cfg.MaxRemembered || f.deferredQueries >= c.cfg.MaxQuestions || c.counts.queries >= c.cfg.MaxAllQuestions {
			return false
		}
		if more.killPolicies == nil {
			more.killPolicies, more.queryCounts = map[deferredQuery]*offer.KillPolicy{}, map[uint32]int{}
		}
		more.queries = append(more.queries, q)
		more.queryCounts[q.framework]++
		f.deferredQueries++
		c.counts.queries++
	}
	more.killPolicies[q] = policy
	return true
}

// dropDeferred removes the slave's deferred queries for which over returns true.
func (c *Core) dropDeferred(s *slave, over func(q deferredQuery) bool) {
	if s.extra == nil {
		return
	}
	more := s.extra
	var rest []deferredQuery
	for _, q := range more.queries {
		if !over(q) {
			rest = append(rest, q)
			continue
		}
		delete(more.killPolicies, q)
		more.queryCounts[q.framework]--
		if more.queryCounts[q.framework] == 0 {
			delete(more.queryCounts, q.framework)
		}
		c.frameworks.mut(q.framework).deferredQueries--
		c.counts.queries--
	}
	more.queries = rest
}

// answerExpiredQueries records as gone the queried tasks that no slave has reported in this reign
// and whose leases have expired. The record keeps them gone if the slave returns.
func (c *Core) answerExpiredQueries(n uint32, s *slave, at moment) {
	c.dropDeferred(s, func(q deferredQuery) bool {
		if q.lease == 0 || s.leaseExpiry(q.lease) > at {
			return false
		}
		f := c.frameworks.mut(q.framework)
		if c.tasks.find(q.framework, q.task) != 0 || f.tasks.count >= c.cfg.MaxTasks ||
			s.state != slaveRecovering && s.state != slaveUnreachable {
			return true
		}
		slot := c.tasks.pack(q.framework, n, "*", &offer.Task{ID: q.task, Name: string(q.task), Lease: q.lease}, "")
		c.tasks.push(&s.tasks, bySlave, slot)
		c.tasks.push(&f.tasks, byOwner, slot)
		c.tasks.addToIndex(slot)
		c.tasks.records.mut(slot).flags |= taskLive
		c.expireTask(slot, s)
		return true
	})
}

// answerDeferred answers a slave's deferred queries, after it has re-registered or been given up.
func (c *Core) answerDeferred(s *slave) {
	if s.extra == nil || len(s.extra.queries) == 0 {
		return
	}
	questions := s.extra.queries
	c.dropDeferred(s, func(q deferredQuery) bool { return !q.kill || s.state != slaveUnreachable })
	for _, q := range questions {
		f := c.frameworks.mut(q.framework)
		slot := c.tasks.find(q.framework, q.task)
		if f.conn == 0 || slot != 0 && c.tasks.records.get(slot).latest.Terminal() {
			continue // it reconciles when it reconnects; the slave reports a terminal state
		}
		c.answerReconcile(q.framework, f, message.TaskRef{Task: q.task, Slave: s.info.ID, Lease: q.lease}, false)
	}
	c.proposeConfirmation()
}

// hidesStatus reports whether a slave's status must be kept from the framework because the task's
// lease expired. A terminal state that the slave had reported earlier is forwarded: the framework
// may have missed it, and would assume the task gone once it is forgotten.
func (t *task) hidesStatus(st *offer.Status) bool {
	return t.has(taskLeaseExpired) && (t.state == offer.Gone || st.State != t.state)
}

// expiredTasksOn returns a framework's completed tasks on slave n that ended by lease expiry.
func (c *Core) expiredTasksOn(n uint32, f *framework) (ids []offer.TaskID) {
	for slot := f.ended.head; slot != 0; {
		t := c.tasks.records.get(slot)
		if t.has(taskLeaseExpired) && t.slave == n {
			ids = append(ids, t.id())
		}
		slot = t.inOwner.next
	}
	return ids
}

// absorbExpiredStatus acknowledges and applies a status of a task that was already reported gone,
// without forwarding it.
func (c *Core) absorbExpiredStatus(slot uint32, s *slave, m *message.StatusUpdate) {
	c.acknowledgeByMaster(s, m)
	t := c.tasks.records.mut(slot)
	if !t.latest.Terminal() {
		t.latest = m.Latest
	}
	if t.latest.Terminal() {
		c.releaseTask(t, s)
	}
	if m.Status.State.Terminal() {
		c.finishTask(slot)
	}
}
