package mastercore

import "github.com/meros-project/meros/internal/core/message"

// An implicit reconciliation stays open while slaves may re-register, since the master cannot know
// their tasks yet. Each task that they bring is reported. The mark follows the last of them.

// keepReconcileOpen opens a connection's reconciliation if a slave that may have tasks of the
// framework has yet to return.
func (c *Core) keepReconcileOpen(f *framework, cn *conn) {
	knowsAllTasks := c.counts.recovering == 0 || f.admittedHere
	if knowsAllTasks || cn.ensureFlow().open {
		return
	}
	cn.flow.open = true
	c.openReconciles = append(c.openReconciles, f.conn)
}

// reportLateTask adds a task that a slave has brought to its framework's open reconciliation.
func (c *Core) reportLateTask(n uint32, f *framework, slot uint32) {
	if cn := c.conns[f.conn]; cn != nil && cn.flow != nil && cn.flow.open {
		j := c.queueFollowUp(n, f, cn.flow)
		j.slots = append(j.slots, slot)
	}
}

func (c *Core) reconcilesMayClose() bool {
	return len(c.openReconciles) > 0 && c.counts.recovering == 0
}

// closeReconciles closes the open reconciliations once every slave is back or unreachable.
func (c *Core) closeReconciles() {
	if !c.reconcilesMayClose() {
		return
	}
	for _, id := range c.openReconciles {
		cn := c.conns[id]
		if cn == nil || cn.flow == nil {
			continue
		}
		cn.flow.open = false
		if cn.kind != connFramework || cn.flow.mark == 0 {
			continue
		}
		if f := c.frameworks.mut(cn.of); f.conn == id {
			c.queueFollowUp(cn.of, f, cn.flow)
		}
	}
	c.openReconciles = nil
}

// followUpJob is a connection's one job for late tasks and marked requests. Being one, it keeps the
// mark behind every answer.
type followUpJob struct{ implicitJob }

func (c *Core) queueFollowUp(n uint32, f *framework, flow *reconcileFlow) *followUpJob {
	if flow.followUp == nil {
		flow.followUp = &followUpJob{implicitJob{n: n, conn: f.conn}}
		f.jobs++
		c.jobs = append(c.jobs, flow.followUp)
	}
	return flow.followUp
}

func (j *followUpJob) run(c *Core) bool {
	if j.implicitJob.run(c) {
		return true
	}
	cn := c.conns[j.conn]
	if cn == nil || cn.flow == nil {
		return false
	}
	flow := cn.flow
	flow.followUp = nil
	f := c.frameworks.mut(j.n)
	subscribed := f.conn == j.conn && f.state == frameworkLive
	if subscribed && !flow.open && flow.mark != 0 {
		c.sendToFramework(f, &message.Heartbeat{Reconciled: flow.mark})
		flow.mark = 0
	}
	return false
}
