package marathoncore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// A trial keeps old instances beside the new ones, so on a nearly full cluster the upgrades of other apps
// wait for its end. Such an upgrade is excused: its time without progress counts from that end. A trial
// excuses each app only once, because a release that flaps begins its trial again and again.

// An excuse is what other apps' trials have done for an upgrade. It is not stored.
type excuse struct {
	until     time.Time // the expected end of the last trial that has excused it; zero if none has
	lastTrial uint64    // trials up to this number can no longer excuse it
}

// A runningTrial is an app's trial during one review.
type runningTrial struct {
	app   *app
	end   time.Time
	rooms []room
}

// A room is the most that can be free on a slave once a trial's old instances have left it.
type room struct {
	slave *offer.Slave
	size  size
}

// excuseWaitingUpgrades is part of each review of the problems. Even the shortest trial outlasts the
// pause between two reviews.
func (c *Core) excuseWaitingUpgrades() {
	var onTrial, waiting []*app
	for _, a := range c.reviewed.Values() {
		switch {
		case a.mode != restarting || a.want.def == nil:
		case a.trialRuns():
			c.numberTrial(a)
			onTrial = append(onTrial, a)
		default:
			waiting = append(waiting, a)
		}
	}
	waiting = slices.DeleteFunc(waiting, func(a *app) bool {
		return a.condition.excuse.lastTrial == c.lastTrial || !a.lacksOnlyRoom()
	})
	if len(waiting) == 0 {
		return
	}

	var trials []runningTrial
	for _, a := range onTrial {
		end := c.now.Add(seconds(c.trialSecondsLeft(a)))
		trials = append(trials, runningTrial{app: a, end: end, rooms: c.roomsAfterTrial(a)})
	}
	for _, a := range waiting {
		c.excuseUpgrade(a, trials)
	}
}

func (c *Core) numberTrial(a *app) {
	if a.succession.trial == 0 {
		c.lastTrial++
		a.succession.trial = c.lastTrial
	}
}

// lacksOnlyRoom reports whether an upgrade waits for a place, while nothing else is wrong with its app.
func (a *app) lacksOnlyRoom() bool {
	if a.waiting == 0 || a.want.def.Resident() || a.succession.newFailed {
		return false
	}
	least, _ := upgradeBounds(a.want.def)
	return a.count(available, 0) >= max(least, 1) && a.blocked()
}

// excuseUpgrade excuses an app for the trials that are new to it, if they hold room that it could use.
func (c *Core) excuseUpgrade(a *app, trials []runningTrial) {
	e := &a.condition.excuse
	trials = slices.DeleteFunc(slices.Clone(trials), func(t runningTrial) bool { return t.app.succession.trial <= e.lastTrial })
	if len(trials) == 0 {
		return
	}

	end := lastEndThatFrees(a.want.def, trials)
	if end.IsZero() && len(c.slaves.usable) == 0 { // it may yet fit with what is free there already
		c.effect(WatchSlaves{})
		return
	}

	e.lastTrial = c.lastTrial
	if end.After(e.until) {
		e.until = end
		if a.watch != nil {
			c.extendDeadline(a)
		}
	}
}

// lastEndThatFrees returns the end of the last trial that leaves room for an instance, or zero.
func lastEndThatFrees(def *spec.App, trials []runningTrial) (end time.Time) {
	need, filter := sizeOf(def), slaveFilterOf(def)
	fits := func(r room) bool { return need.fitsIn(r.size) && filter.Pass(r.slave) }
	takesUnreserved := len(def.AcceptedResourceRoles) == 0 || slices.Contains(def.AcceptedResourceRoles, "*")

	for _, t := range trials {
		sharesResources := takesUnreserved || t.app.want.def.Role == def.Role
		if sharesResources && t.end.After(end) && slices.ContainsFunc(t.rooms, fits) {
			end = t.end
		}
	}
	return end
}

// roomsAfterTrial returns a room for each slave that has an old instance of an app. The tasks of other
// frameworks are not known. Without the list of slaves, a room is only what the old instances take.
func (c *Core) roomsAfterTrial(a *app) (rooms []room) {
	leaves := func(i *instance) bool { return i.app == a && i.class&stale != 0 }
	seen := map[offer.SlaveID]bool{}
	for _, old := range a.instancesWhere(leaves) {
		at := &old.at
		if !old.runs() || old.draining || old.def().Resident() || seen[at.Slave] {
			continue
		}
		seen[at.Slave] = true

		var freed size
		unused := c.slaves.sizes[at.Slave]
		for _, i := range c.bySlave[at.Slave] {
			for n, amount := range sizeOf(i.def()) {
				unused[n] = max(unused[n]-amount, 0)
				if leaves(i) {
					freed[n] += amount
				}
			}
		}
		for n := range freed {
			freed[n] += unused[n]
		}

		slave := comparableSlave(offer.ListedSlave{Hostname: at.Hostname, Domain: at.Domain, Attributes: at.Attributes})
		rooms = append(rooms, room{slave: slave, size: freed})
	}
	return rooms
}

// countFrom returns from when an upgrade counts as stalled, if it last made progress at the given time.
func (e excuse) countFrom(progressAt time.Time) time.Time {
	if e.until.After(progressAt) {
		return e.until
	}
	return progressAt
}
