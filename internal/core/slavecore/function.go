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

// buildFor returns the slave's build if the task is an endless function, and else "". Any other
// function ends by itself, so a deploy need not replace it.
func (c *Core) buildFor(t *task) string {
	if !t.info.Endless || c.cfg.Program == nil {
		return ""
	}
	inWorker := t.exec != nil && t.exec.info.Function != ""
	if t.info.Function == "" && !inWorker {
		return ""
	}
	return c.cfg.Program.Build
}

// isOutdated reports whether an endless function was launched under another build of the slave.
func (c *Core) isOutdated(t *task) bool {
	build := c.buildFor(t)
	return build != "" && build != t.build
}

// reportOutdated sends a status for an adopted task that a deploy has made outdated, or that a
// rollback has made current again.
func (c *Core) reportOutdated(t *task) {
	if t.state != offer.Running || t.kill != nil {
		return
	}
	newest := t.last
	if n := len(t.stream.entries); n > 0 {
		newest = &t.stream.entries[n-1].value.Status
	}
	if newest.Outdated == c.isOutdated(t) {
		return
	}

	st := c.report(t, offer.Running, offer.ReasonNone, "")
	if t.checks == nil { // its executor may make the checks
		st.Healthy, st.Check = newest.Healthy, newest.Check
	}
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
