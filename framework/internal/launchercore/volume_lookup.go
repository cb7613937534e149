package launchercore

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/offer"
)

// ListVolumes is the effect that asks the master which volumes exist.
type ListVolumes struct{ Query offer.VolumeQuery }

// VolumesListed answers ListVolumes.
type VolumesListed struct{ List offer.VolumeList }

func (ListVolumes) effect()  {}
func (VolumesListed) event() {}

// A volumeLookup finds the volumes of tasks that were submitted without a Home. Offers do not show
// volumes that are in use, or whose slave is away.
type volumeLookup struct {
	poll          inventory.Poll
	queued, asked []*member
	asking        bool
	nextSweep     time.Time // see reviewWipes
}

// boundToVolumes reports whether the member must not get new volumes.
func (m *member) boundToVolumes() bool { return m.task.Home != "" || m.lookingUp }

func (c *Core) lookUpVolumes(m *member) {
	if isResident(m.task) && m.task.Home == "" {
		m.lookingUp = true
		c.lookup.queued = append(c.lookup.queued, m)
		c.lookup.poll.Want(c.now)
	}
}

func (c *Core) askForVolumes() {
	l := &c.lookup
	if !c.subscribed || !l.poll.Begin(c.now) {
		return
	}
	l.asked, l.queued, l.asking = l.queued, nil, true
	if c.framework == "" {
		c.handleVolumes(offer.VolumeList{})
		return
	}
	var roles []string
	for _, m := range l.asked {
		roles = append(roles, m.unit.role)
	}
	for _, w := range c.wipes { // Query sorts the roles
		w.asked = !w.done
		if w.asked {
			roles = append(roles, w.role)
		}
	}
	c.effect(ListVolumes{inventory.Query(roles, nil)})
}

func (c *Core) handleVolumes(answer offer.VolumeList) {
	l, list := &c.lookup, inventory.Index(answer)
	l.poll.Answered()
	l.asking = false
	if c.framework != "" {
		c.reviewWipes(list, answer.Settling)
	}
	for _, m := range l.asked {
		sets := list.Of(string(m.task.Task.ID))
		i := slices.IndexFunc(sets, func(s *inventory.Set) bool { return s.Role == m.unit.role })
		why := ""
		switch {
		case c.tasks[m.task.Task.ID] != m || m.task.Home != "":
		case i >= 0 && !sets[i].Unconfirmed:
			m.task.Home, m.volumesExist = sets[i].Slave, true
		case i >= 0:
			why = fmt.Sprintf("waits for slave %s, which has its volumes", sets[i].Slave)
		case answer.Settling:
			why = "waits for the slaves to report their volumes to a new master"
		}
		m.lookingUp = why != ""
		if m.lookingUp {
			m.unit.waitReason = why
			l.queued = append(l.queued, m)
			l.poll.Want(c.now.Add(inventory.Urgent))
			continue
		}
		c.roles[m.unit.role].changed()
		if d := m.unit.demand; d != nil && !d.notBefore.After(c.now) {
			c.demands.touch(d)
		}
	}
	l.asked = nil
}

// repeatLookup follows a subscription, which may be that of a session that knows of no query.
func (c *Core) repeatLookup() {
	if l := &c.lookup; l.asking {
		l.queued = append(l.asked, l.queued...)
		l.asked, l.asking = nil, false
		l.poll.Answered()
		l.poll.Want(c.now)
	}
}

// sweepEvery is how often dormant wipes look at the offers. A reservation whose volumes are already
// destroyed is in no list.
const sweepEvery = 10 * time.Minute

// reviewWipes lets the wipes rest whose volumes cannot be offered. A slave that is gone, drained or
// unreachable would otherwise keep their role on plain offers.
func (c *Core) reviewWipes(list *inventory.List, settling bool) {
	l := &c.lookup
	sweep := !c.now.Before(l.nextSweep)
	offered := func(s *inventory.Set) bool { return !s.Withheld }
	for _, task := range slices.Sorted(maps.Keys(c.wipes)) { // setDormant may join a role
		w := c.wipes[task]
		if w.done {
			continue
		}
		outOfReach := !slices.ContainsFunc(list.Of(string(task)), offered) && w.asked && !settling
		looks := sweep && c.roles[w.role] != nil // only listed volumes are worth joining a role again
		c.setDormant(w, outOfReach && !looks)
		l.poll.Want(c.now.Add(inventory.Routine))
		if outOfReach && sweep {
			l.nextSweep = c.now.Add(sweepEvery)
			l.poll.Want(c.now.Add(inventory.Urgent))
		}
	}
}

func (c *Core) setDormant(w *wipe, dormant bool) {
	switch {
	case dormant && !w.dormant:
		c.roles[w.role].wipes--
	case !dormant && w.dormant:
		r := c.roleNamed(w.role)
		r.wipes++
		r.changed()
	}
	w.dormant = dormant
}
