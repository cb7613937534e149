package launchercore

import (
	"fmt"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/offer"
)

// kill ends a unit for good: at once if it waits, and otherwise when its attempt has ended.
func (c *Core) kill(ev Killed) {
	u := c.unitOf(ev.ID) // a member's group ends with it
	if u == nil {
		c.refuse(offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf("launcher: id %s: is not that of a task or a group", fielderr.Quote(ev.ID))))
		return
	}
	if !u.killed {
		u.killed, u.killedAt = true, c.now
	}
	u.release = u.release || ev.Release
	if ev.Policy != nil {
		policy := *ev.Policy
		u.policy = &policy
	}
	if u.phase == placed && u.members[0].at.Task == "" {
		c.undoPlacement(u)
	}
	if u.phase == placed {
		c.killAgain(u)
		c.setTimer(u)
		return
	}
	for _, m := range u.members {
		o := m.outcome(core.Ended)
		o.Status = offer.Status{TaskID: m.task.Task.ID, State: offer.Killed, Time: c.now}
		o.Placed = core.Placed{}
		o.Why = "it was killed while it waited"
		c.emitOutcome(o)
		if m.old != nil {
			m.old.policy = u.policy
		}
	}
	c.removeUnit(u)
}

// Killing reports whether a task or a group has been killed, and has not ended yet.
func (c *Core) Killing(id string) bool {
	u := c.unitOf(id)
	return u != nil && u.killed
}

// killPolicy returns the policy for killing a member's current attempt.
func (m *member) killPolicy() *offer.KillPolicy {
	if !m.unit.killed && m.task.Task.Endless { // it ends with another member, and the group may be back
		return &offer.KillPolicy{KeepRoom: true}
	}
	return m.unit.policy
}

// killAgain sends a kill to each live member that has to end, and sets the time for the next
// repeat.
func (c *Core) killAgain(u *unit) {
	again := false
	for _, m := range u.members {
		if m.ended || !u.killed && !m.ending {
			continue
		}
		again = true
		c.killAttempt(&m.at, m.killPolicy())
	}
	if again {
		u.killAt = c.now.Add(c.cfg.KillAgain)
	}
}
