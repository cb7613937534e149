package slavecore

import (
	"bytes"

	"github.com/meros-project/meros/offer"
)

// progressed reports a function task's progress, unless its framework has it already or has yet to
// acknowledge an update. Progress therefore never piles up, except for a final one.
func (c *Core) progressed(ev Progressed) {
	ct := c.containers[ev.Container]
	if ct == nil || ct.task == nil {
		return
	}
	t := ct.task
	running := t.phase == phaseRunning && t.state == offer.Running
	canWait := t.stream.head() != nil && !ev.Final
	known := t.last != nil && bytes.Equal(t.last.Data, ev.Data)
	if !running || canWait || known {
		return
	}
	st := c.report(t, offer.Running, offer.ReasonNone, "")
	st.Data = ev.Data
	c.update(t, st, nil)
}

// secretsOf returns the task whose secrets a worker is started with: the first that names any,
// or else one that names the tenant of its files.
func (e *executor) secretsOf() (owner *offer.Task) {
	if e.info.Function != "" {
		for t := range e.tasks.all {
			if len(t.info.Secrets) > 0 {
				return t.info
			}
			if t.info.Files != nil {
				owner = t.info
			}
		}
	}
	return owner
}
