package launchercore

import (
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/poolnames"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A task without retries cannot show whether its slave was at fault, and an idle cluster keeps picking
// the same slave. So a role prefers other slaves to one on which its tasks keep failing. No task waits
// for that, and no slave is blamed.
const (
	usedLastAfter = 3             // final failures, with no success of the role on that slave in between
	usedLastFor   = 2 * time.Hour // after the latest of them; the count is then forgotten
	maxUsedLast   = 2             // by one role: if more slaves fail, its work is probably at fault
	maxCounted    = 16            // slaves, for one role
)

// failingSlaves has the slaves on which each role's tasks have failed for good, the latest failure first.
type failingSlaves map[string][]failingSlave

type failingSlave struct {
	slave       offer.SlaveID
	hostname    string
	failures    int
	first, last time.Time
}

func (f failingSlave) isForgotten(now time.Time) bool { return now.Sub(f.last) >= usedLastFor }

// mayUseLast leaves out tasks with GPUs, which are packed to keep whole slaves free, and warm calls,
// many of which fail in a row on sound slaves.
func (u *unit) mayUseLast() bool {
	t := u.first.task
	single := !u.group && !u.pinned() && !t.Task.Endless && !isResident(t)
	return single && !warmcall.Is(&t.Task) && t.Task.Resources.Scalar(resource.GPUs) == 0
}

// recordFinalFailure counts the failure of a unit that has no retry left.
func (c *Core) recordFinalFailure(u *unit) {
	at := &u.first.at
	inPool := slices.ContainsFunc(at.Attributes, func(a offer.Attribute) bool { return a.Name == poolnames.Machine })
	if inPool || !u.mayUseLast() { // a pool packs its jobs, so that machines can empty
		return
	}
	if at.Hostname == "" { // an adopted task may know only its slave's ID
		return
	}

	list := slices.DeleteFunc(c.failingSlaves[u.role], func(f failingSlave) bool { return f.isForgotten(c.now) })
	failing := failingSlave{slave: at.Slave, hostname: at.Hostname, first: c.now}
	if i := slices.IndexFunc(list, func(f failingSlave) bool { return f.slave == at.Slave }); i >= 0 {
		failing = list[i]
		list = slices.Delete(list, i, i+1)
	}

	failing.failures++
	failing.last = c.now
	others := list[:min(len(list), maxCounted-1)]
	c.failingSlaves[u.role] = slices.Insert(others, 0, failing)
}

// clearFailingSlave follows a success of the role. An attempt from before the failures says nothing.
func (c *Core) clearFailingSlave(role string, at *core.Placed) {
	disproved := func(f failingSlave) bool { return f.slave == at.Slave && !at.Launched.Before(f.first) }
	if list := c.failingSlaves[role]; len(list) > 0 {
		c.failingSlaves[role] = slices.DeleteFunc(list, disproved)
	}
}

func (c *Core) forgetFailingSlaves() {
	maps.DeleteFunc(c.failingSlaves, func(_ string, list []failingSlave) bool { return len(list) == 0 || list[0].isForgotten(c.now) })
}

// preferWorkingSlaves adds preferences against the role's failing slaves, after the task's own. A demand
// gets them when it is next declared; until then it fits nowhere, or is about to be granted.
func (c *Core) preferWorkingSlaves(u *unit, x *offer.Unit) {
	most := min(len(x.Preferences)+maxUsedLast, offer.MaxPreferences)
	for _, f := range c.failingSlaves[u.role] {
		keepsFailing := f.failures >= usedLastAfter && !f.isForgotten(c.now)
		if keepsFailing && len(x.Preferences) < most && u.mayUseLast() {
			x.Preferences = append(slices.Clip(x.Preferences), offer.Constraint{Of: offer.OfHostname, Op: offer.NotEquals, Value: f.hostname})
		}
	}
}
