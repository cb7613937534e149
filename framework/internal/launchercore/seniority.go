package launchercore

import (
	"cmp"
	"math"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
)

// Seniority gives a task the place of the workflow that it continues, so that workflows which have begun
// end before later ones begin. The zero value is for a task that continues none.
type Seniority struct {
	// Place orders workflows, the lowest first.
	Place uint64
	// Age is the time since the workflow's submission.
	Age time.Duration
}

// setSeniority is for a unit that is not in the queue.
func (c *Core) setSeniority(u *unit, s Seniority) {
	u.workflow = s.Place
	if s.Place != 0 {
		// The master orders demands by age. That of the workflow's first attempt may have begun a
		// joinWindow earlier, and has later workflows in it.
		u.submitted = c.now.Add(-s.Age - 2*joinWindow)
	}
}

// place orders units of one priority. A workflow has had its turn once, so it precedes all other units.
func (u *unit) place() uint64 { return cmp.Or(u.workflow, math.MaxUint64) }

// A lane is the units that may join the same newest demand of a role.
type lane struct {
	function  string
	continues bool   // a workflow
	shape     string // of a warm call; other units keep their order across shapes
}

func (u *unit) lane() lane {
	l := lane{function: u.first.class.function, continues: u.workflow != 0}
	if !u.group && warmcall.Is(&u.first.task.Task) {
		l.shape = u.first.class.shape
	}
	return l
}

// manyDemands is the number from which workflows of different ages share a demand. Each step would
// otherwise have its own, and cost the master a grant.
const manyDemands = 256

// inJoinWindow reports whether a unit is close enough in time to the newest demand of its lane.
func (c *Core) inJoinWindow(d *demand, u *unit) bool {
	crowded := u.workflow != 0 && len(c.demands.byID) >= manyDemands
	return u.submitted.Sub(d.since).Abs() <= joinWindow || crowded && c.now.Sub(d.created) <= joinWindow
}

// predecessor returns the unit behind which u joins a demand, or nil if u comes first. It searches from
// both ends: as a rule u belongs to one of the oldest workflows or to the newest.
func (d *demand) predecessor(u *unit) *unit {
	for front, back := d.head, d.tail; back != nil; front, back = front.next, back.prev {
		if back.place() <= u.place() {
			return back
		}
		if front.place() > u.place() {
			return front.prev
		}
	}
	return nil
}

// insert links a unit into a demand, in the order of places and then of joining.
func (d *demand) insert(u *unit) {
	u.demand = d
	u.prev = d.predecessor(u)
	if u.prev == nil {
		u.next, d.head = d.head, u
	} else {
		u.next, u.prev.next = u.prev.next, u
	}
	if u.next == nil {
		d.tail = u
	} else {
		u.next.prev = u
	}
	d.count++
}
