package launchercore

import (
	"fmt"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/offer"
)

// An operatorSet has a bit for each Operator.
type operatorSet uint8

func (s operatorSet) has(op core.Operator) bool { return s&(1<<op) != 0 }

// grouped returns how many members GROUP_BY spreads.
func (s *set) grouped() int { return s.members - s.ungrouped }

// discount changes which constraints count a member's current attempt.
func (c *Core) discount(ev Discounted) {
	m := c.tasks[ev.Task]
	if m == nil {
		c.refuse(offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf("launcher: id %s: is not that of a task", fielderr.Quote(string(ev.Task)))))
		return
	}
	if m.setIndex == 0 { // it has no place
		return
	}

	m.class.set.count(m, -1)
	m.discounted = 0
	for _, op := range ev.Operators {
		m.discounted |= 1 << op
	}
	m.class.set.count(m, 1)
	c.roles[m.unit.role].changed()
}
