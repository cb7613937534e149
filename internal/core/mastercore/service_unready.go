package mastercore

import "github.com/meros-project/meros/offer"

// A framework may call a task ready because it has heard of no end. But an end waits for the slave's
// disk and connection, so until the task is ready, the master tells when silence proves nothing. It
// gives a reason and no new state, because an end that is not on disk may yet change (T2).

// unreadyInstance returns the instance of a live task that awaits its framework's verdict, or nil.
func (c *Core) unreadyInstance(t *task) *instance {
	in := c.instanceOf(t)
	live := t.state == offer.Staging || t.state == offer.Starting || t.state == offer.Running
	if in == nil || !in.gated || in.ready || !live {
		return nil
	}
	return in
}

// readinessDoubt returns why a task should not be called ready now, or ReasonNone.
func (c *Core) readinessDoubt(t *task) offer.Reason {
	switch in := c.unreadyInstance(t); {
	case in == nil:
	case in.state.Exited:
		return offer.ReasonExecutorTerminated
	case t.state == offer.Running && !c.slaves.get(t.slave).connected():
		return offer.ReasonSlaveDisconnected
	}
	return offer.ReasonNone
}

// reportUnready tells a framework the present doubt about a task, or that there is none any more.
func (c *Core) reportUnready(t *task) {
	in := c.unreadyInstance(t)
	if in == nil || t.state != offer.Running && !in.state.Exited {
		return
	}
	if f := c.frameworks.mut(t.framework); f.conn != 0 {
		c.sendReconciled(f, t)
	}
}

// reportUnreadyOn reports the tasks of a slave that has disconnected or registered.
func (c *Core) reportUnreadyOn(s *slave) {
	if len(c.services.instances) == 0 {
		return
	}
	for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
		c.reportUnready(c.tasks.records.get(slot))
	}
}
