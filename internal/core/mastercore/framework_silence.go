package mastercore

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// frameworkSilence is how long a connected framework may send nothing before it is listed.
const frameworkSilence = 30 * time.Second

// A probe finds a scheduler that is paused or has lost its machine, which closes no connection. Any
// message resets it. Unlike the probes in standby.go, it only reports: the framework keeps its
// connection, and no failover timeout starts.
type probe struct {
	pending     bool   // a heartbeat awaits its answer
	silentSince moment // the framework's last message; zero unless it is listed as silent
}

// heartbeatOf returns the longest silence on the connection of a framework's leading instance.
func (c *Core) heartbeatOf(f *framework) time.Duration {
	if cn := c.conns[f.conn]; cn != nil && cn.answers {
		return c.cfg.SessionHeartbeat
	}
	return c.cfg.Heartbeat
}

// probeFramework sends a heartbeat if the connection is quiet in either direction. Silence counts
// only after an unanswered heartbeat, so a master that was stalled asks before it reports.
func (c *Core) probeFramework(f *framework) {
	due := time.Duration(c.tick-f.lastSent) >= c.heartbeatOf(f)
	if cn := c.conns[f.conn]; cn != nil && cn.answers && len(f.standbys) == 0 { // else standby.go probes
		silence := time.Duration(c.tick - cn.heardAt)
		if f.probe.pending && silence >= frameworkSilence {
			f.probe.silentSince = max(cn.heardAt, 1)
		}
		due = due || silence >= c.heartbeatOf(f)
		f.probe.pending = f.probe.pending || due
	}
	if due {
		c.sendToFramework(f, &message.Heartbeat{})
	}
}

// silenceProblems lists a silent framework, and marks its last reports as stale.
func (v *viewData) silenceProblems(f *framework, add func(*offer.Framework, offer.Problem)) {
	add(nil, offer.Problem{Code: "framework-silent", Severity: f.absenceSeverity(), Kind: "framework", Subject: string(f.info.ID),
		Since: v.timeOf(f.probe.silentSince), Message: "does not answer the leader, so its failed tasks are neither replaced nor reported",
		Advice: "Check its scheduler's process and machine, and their link to the leader."})
	for _, p := range f.problems {
		p.Message += " (stale: its framework is silent)"
		if f.isRunCommand() {
			p.Severity = offer.SeverityInfo
		}
		add(&f.info, p)
	}
}
