package slavecore

import (
	"cmp"
	"time"

	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const reclaimedCode = "slave-reclaimed"

// Reclaim says that the machine will be taken away, or no longer will.
type Reclaim struct {
	Left      time.Duration
	Withdrawn bool
}

func (Reclaim) event() {}

// A reclaim is a drain that the slave has begun by itself, so that it works without a master.
type reclaim struct {
	grace   time.Duration
	ordered *offer.Drain // by the master; it applies again if the notice is withdrawn
}

func (c *Core) handleReclaim(ev Reclaim) {
	ordered := c.draining
	if c.reclaim != nil {
		ordered = c.reclaim.ordered
	}
	if ev.Withdrawn {
		c.reclaim = nil
		c.removeFinding(reclaimedCode)
	} else {
		// The last third is for reporting the tasks' ends and saving their output.
		c.reclaim = &reclaim{grace: (max(ev.Left, 0) * 2 / 3).Truncate(time.Second)}
		c.addFinding(finding{condition: message.Unfit, Problem: offer.Problem{Code: reclaimedCode, Severity: offer.SeverityInfo,
			Message: "is about to be reclaimed by its provider, and drains itself",
			Advice:  "Nothing needs doing. Unless a pool has added the machine, mark the slave gone once it has stopped."}})
	}
	c.reportFindings() // first, so that the master does not offer what the kills free
	c.drain(ordered)
}

// tighten records the master's drain, and returns the one that applies.
func (r *reclaim) tighten(ordered *offer.Drain) *offer.Drain {
	r.ordered = ordered
	d := *cmp.Or(ordered, &offer.Drain{MaxGrace: -1})
	if d.MaxGrace < 0 || d.MaxGrace > r.grace {
		d.MaxGrace = r.grace
	}
	return &d
}

// drainText tells a task's owner why the slave ends or refuses it.
func (c *Core) drainText() string {
	if c.reclaim != nil {
		return phrase.Reclaimed.String()
	}
	return "the slave is draining"
}
