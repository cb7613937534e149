package launchercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// killConfirmTimeout is how long a slave has to confirm a kill with Killed.Release.
const killConfirmTimeout = time.Second

// serviceReplace is the longest default wait for a service; see isMovableService.
const serviceReplace = 30 * time.Second

// giveUpAt is when a live attempt is no longer waited for; zero means never.
func (m *member) giveUpAt(c *Core) time.Time {
	switch {
	case m.ended:
	case m.mayAbandon():
		if !m.unreachableSince.IsZero() {
			return m.unreachableSince
		}
		if m.state == offer.Killing || !c.subscribed {
			break
		}
		at := m.unit.killedAt.Add(killConfirmTimeout)
		if t := &m.task.Task; t.Executor != nil && !warmcall.Is(t) { // it need not report TASK_KILLING
			policy := &t.Kill
			if p := m.unit.policy; p != nil && (p.Grace != 0 || !p.KeepRoom) { // otherwise the task's grace applies
				policy = p
			}
			at = at.Add(min(policy.Duration(), maxTime))
		}
		return at
	case !m.unreachableSince.IsZero():
		if replace := m.unreachableTimeout(c); replace != core.Wait {
			return m.unreachableSince.Add(replace)
		}
	}
	return time.Time{}
}

// mayAbandon reports whether a killed attempt may be given up without its slave's confirmation.
func (m *member) mayAbandon() bool {
	return m.unit.release && m.task.Task.Lease == 0 && !isResident(m.task)
}

// unreachableTimeout returns how long an unreachable attempt is waited for. With a lease, the
// master says when it is certainly gone, if it knows the slave; a slave that no master knows gets
// no new leases.
func (m *member) unreachableTimeout(c *Core) time.Duration {
	replace := m.configuredTimeout(c)
	lease := m.task.Task.Lease
	if replace == core.Wait || isResident(m.task) || lease > 0 && m.state == offer.Unreachable {
		return core.Wait
	}
	if replace == 0 {
		replace = m.defaultTimeout(c)
	}
	if lease > 0 {
		return max(replace, lease+offercheck.LeaseMargin(lease))
	}
	return replace
}

// configuredTimeout returns the task's Unreachable.Replace or else the launcher's; zero if none is set.
func (m *member) configuredTimeout(c *Core) time.Duration {
	if m.task.Unreachable != nil {
		return m.task.Unreachable.Replace
	}
	return c.cfg.Unreachable.Replace
}

// startsOnce reports whether a single task has forbidden a second attempt, and no setting overrides that.
func (m *member) startsOnce(c *Core) bool {
	u := m.unit
	return u.retry.Losses == core.Never && !u.group && !m.task.Task.Endless && m.configuredTimeout(c) == 0
}

// defaultTimeout is unreachableTimeout for a task whose settings give no time.
func (m *member) defaultTimeout(c *Core) time.Duration {
	// Without a lease the attempt may yet succeed, so it can be neither repeated nor reported as lost.
	u := m.unit
	if m.startsOnce(c) && !u.killed && m.task.Task.Lease == 0 {
		return core.Wait
	}

	writesToHost := func(v offer.Volume) bool { return v.HostPath != "" && !v.ReadOnly }
	leavesDataBehind := m.task.Task.Endless && slices.ContainsFunc(m.task.Task.Volumes, writesToHost)
	// Where losses are final, a wrong guess wastes more than the task's running time. A
	// task that is being killed gets the full time too, because no replacement waits for it.
	if leavesDataBehind || u.retry.Losses == core.Never || u.killed {
		return core.DefaultReplace
	}

	replace := core.DefaultReplace
	if !m.at.Launched.IsZero() {
		replace = min(max(m.unreachableSince.Sub(m.at.Launched)/10, 0), replace)
	}
	if m.isMovableService(c) {
		replace = min(replace, serviceReplace)
	}
	return replace
}

// isMovableService reports whether the task is endless, and has no setting that ties it to its slave
// or speaks against a second copy. It has no progress to lose, so it is replaced early. In return,
// the replaced attempt may resume until its replacement is ready. A durable queue's job is none,
// because its record, log and token go by the number of the last attempt.
func (m *member) isMovableService(c *Core) bool {
	t := m.task
	tied := isResident(t) || t.Slave != "" || m.unit.group
	exclusive := t.Task.Lease > 0 || m.unit.retry.Losses == core.Never
	ownWait := t.Unreachable != nil || c.cfg.Unreachable.Replace != 0
	stays := tied || exclusive || ownWait
	return t.Task.Endless && !stays && !m.unit.gated
}

// isReady reports whether a status says that an attempt runs and has passed its health check.
func (m *member) isReady(st *offer.Status) bool {
	healthy := st.Healthy != nil && *st.Healthy
	return st.State == offer.Running && (m.task.Task.Health == nil || healthy)
}

// maxReplaced bounds the replaced attempts that are remembered. The oldest then count as unknown
// tasks.
const maxReplaced = 100_000

// replaceUnreachable gives up an attempt that was unreachable for too long.
func (c *Core) replaceUnreachable(m *member) {
	u := m.unit
	s := c.rememberReplaced(m, m.at)
	ends := u.killed || u.group || m.startsOnce(c)
	if !ends && m.old == nil { // a replacement that was never ready does not displace m.old
		s.member, m.old = m, s
	}

	st := offer.Status{TaskID: m.at.Task, SlaveID: m.at.Slave, State: m.state, UnreachableTime: m.unreachableSince, Time: c.now}
	cancelled := u.killed && u.gated && m.task.Task.Lease == 0
	if m.mayAbandon() || cancelled {
		st.State, st.Message = offer.Killed, phrase.UnconfirmedKill.String()
	}
	if ends {
		c.endMember(m, &st)
		return
	}
	c.leaveSlave(m)
	m.status = &st
	o := m.outcome(core.Replacing)
	o.Status = st
	c.emitOutcome(o)
	u.reconcileAt, u.killAt = time.Time{}, time.Time{}
	c.requeue(u, c.backoffUntil(u), "its slave did not answer for too long")
}

// rememberReplaced records an attempt that was given up, and may still run.
func (c *Core) rememberReplaced(m *member, at core.Placed) *replacedAttempt {
	c.seq++
	s := &replacedAttempt{at: at, lease: m.task.Task.Lease, seq: c.seq, policy: m.unit.policy, task: m.task.Task.ID}
	if m.unit.group {
		s.group = m.unit.id
	}

	c.replaced[at.Task] = s
	c.replacedOrder.Set(s)
	for len(c.replaced) > maxReplaced {
		oldest, _ := c.replacedOrder.Min()
		c.forgetReplaced(oldest)
	}
	return s
}

// restoreReplaced lets a service's attempt that an earlier process has replaced resume here too.
func (c *Core) restoreReplaced(m *member, at core.Placed) {
	if !m.isMovableService(c) || validatePlaced(&at) != nil || c.checkAttemptFree(at.Task) != nil {
		return
	}

	m.old = c.rememberReplaced(m, at)
	m.old.member = m
	if c.subscribed { // it may be back already
		c.effect(Reconcile{[]Ref{{Task: at.Task, Slave: at.Slave}}})
	}
}

// giveUpOld has the replaced attempt, if any, killed when it returns.
func (m *member) giveUpOld() {
	if m.old != nil {
		m.old.member, m.old = nil, nil
	}
}

// handleUnknownStatus handles a status that belongs to no live attempt. A replaced attempt resumes
// if no other has taken its place, and is killed otherwise.
func (c *Core) handleUnknownStatus(st *offer.Status) {
	s := c.replaced[st.TaskID]
	endedOrUnreachable := st.State.Terminal() || st.State == offer.Unreachable || st.State == offer.Unknown
	o := core.Outcome{Kind: core.Stranger, Task: st.TaskID, Status: *st} // an unknown or a replaced task
	switch {
	case s == nil:
		c.emitOutcome(o)
		if c.cfg.KillStrangers && !endedOrUnreachable && st.State != offer.Killing {
			c.effect(Kill{Task: st.TaskID, Slave: st.SlaveID})
		}
		return
	case st.State == offer.Finished && !st.UUID.IsZero() && s.mayReturn(): // its result is as good as a new one
		m := s.member
		c.resumeReplaced(s, st)
		c.endMember(m, st)
		return
	case st.State.Terminal():
		c.forgetReplaced(s)
	case endedOrUnreachable:
		return
	case s.mayReturn():
		c.resumeReplaced(s, st)
		return
	case s.outranksReplacement(st):
		c.resumeInPlaceOfReplacement(s, st)
		return
	default:
		if s.member != nil { // an attempt that is being killed must not resume
			s.member.giveUpOld()
		}
		if st.State != offer.Killing {
			c.killAttempt(&s.at, s.policy)
		}
	}
	o.Placed, o.Group = s.at, s.group
	c.emitOutcome(o)
}

// mayReturn reports whether no other attempt has been launched in its place yet.
func (s *replacedAttempt) mayReturn() bool {
	return s.member != nil && !s.member.unit.killed && s.member.unit.phase != placed
}

// outranksReplacement reports whether the attempt of a service is back before its replacement is ready.
func (s *replacedAttempt) outranksReplacement(st *offer.Status) bool {
	unhealthy := st.Healthy != nil && !*st.Healthy
	return s.member != nil && !s.member.unit.killed && st.State == offer.Running && !unhealthy
}

// resumeInPlaceOfReplacement resumes a replaced attempt, and kills the one that has followed it.
func (c *Core) resumeInPlaceOfReplacement(s *replacedAttempt, st *offer.Status) {
	m, u := s.member, s.member.unit
	if m.at.Task == "" { // it is placed, but not launched
		c.undoPlacement(u)
		c.resumeReplaced(s, st)
		return
	}

	replacement := m.at
	c.leaveSlave(m)
	u.reconcileAt, u.killAt = time.Time{}, time.Time{}
	o := m.outcome(core.Replacing)
	o.Status = offer.Status{TaskID: replacement.Task, SlaveID: replacement.Slave, State: offer.Killing, Time: c.now}
	o.Why = "the attempt that it was to replace has returned"
	c.emitOutcome(o)

	c.resumeReplaced(s, st)
	c.rememberReplaced(m, replacement)
	c.effect(Kill{Task: replacement.Task, Slave: replacement.Slave})
}

func (c *Core) forgetReplaced(s *replacedAttempt) {
	delete(c.replaced, s.at.Task)
	c.replacedOrder.Delete(s)
	if s.member != nil {
		s.member.old = nil
	}
}

// resumeReplaced makes a replaced attempt the live one again.
func (c *Core) resumeReplaced(s *replacedAttempt, st *offer.Status) {
	m := s.member
	u := m.unit
	c.forgetReplaced(s)
	c.dequeue(u)
	u.parked = false
	u.phase = placed
	m.at, m.state, m.lastUUID = s.at, st.State, st.UUID
	m.ended, m.hasStatus, m.unreachableSince = false, true, time.Time{}
	if m.at.Attempt != u.attempt { // later attempts have overwritten what was known of it
		m.ran, m.build = st.State != offer.Staging, ""
		if !st.State.Terminal() { // the master's news of a return lacks the results of checks
			m.hasStatus = false
			c.reconcileSilent(u)
		}
	}
	c.indexAttempt(m)
	c.slaves[m.at.Slave]++
	m.class.set.count(m, 1)
	o := m.outcome(core.Returned)
	o.Status = *st
	if st.State.Terminal() { // the end is an outcome of its own
		o.Status = offer.Status{TaskID: st.TaskID, SlaveID: st.SlaveID, State: offer.Running, Time: st.Time}
	}
	c.emitOutcome(o)
	c.setTimer(u)
}
