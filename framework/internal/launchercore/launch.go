package launchercore

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// accept launches the tasks that were placed on a slot.
func (c *Core) accept(s *slot) {
	before := c.releaseReservations(s)
	tasks := make([]offer.Task, 0, len(s.launches))
	var keys []KeyRequest
	for i := range s.launches {
		l := &s.launches[i]
		m := l.m
		u := m.unit
		if m.at.Task == "" { // the first member that is launched begins the attempt of its unit
			c.numberAttempt(u)
		}
		m.at.Ports = slices.Collect(l.ports.Values())
		c.beginAttempt(m)
		if m.class.function != "" && (u.gated || m.task.Task.Endless) {
			m.build = s.build
		}
		c.indexAttempt(m)
		seat := c.openSeat(m, s)
		launching := m.outcome(core.Launching)
		launching.Why = l.sizesKept
		c.emitOutcome(launching)
		before = append(before, c.reserveAndCreate(m, l, s)...)
		if m.task.VolumesOnly {
			continue
		}
		t := m.taskToLaunch(l)
		m.describeJob(&t)
		u.fillVariables(&t)
		m.wrapCommand(&t)
		keys = u.appendKeyRequest(keys, &t)
		isCall := t.Function != "" || warmcall.Is(&t)
		if isCall {
			c.noteBuild(s.build)
		}
		if warmcall.Is(&t) {
			t.Executor = c.worker(m, s)
		}
		if s.loan {
			borrow(&t)
		}
		if u.wrap != nil {
			t.Data, u.wrap = u.wrap(t.Data, s.build), nil
		} else if isCall && u.checksFields {
			markChecked(&t, s.build)
		}
		if seat != nil {
			seat.describe(&t)
		}
		tasks = append(tasks, t)
	}
	refuse := offer.NoFilter
	if s.demand == "" && !s.acceptFull() {
		refuse = c.refuseFor(c.roles[s.role])
	}
	c.effect(Accept{Offers: s.offers, Before: before, Tasks: tasks, Refuse: refuse, Demand: s.demand, Keys: keys})
}

// numberAttempt gives the members of a unit the IDs of its next attempt.
func (c *Core) numberAttempt(u *unit) {
	for u.attempt++; c.collides(u); u.attempt++ {
	}
	u.reconcileAt = c.now.Add(c.cfg.Silence)
	for _, m := range u.members {
		m.at.Task, m.at.Attempt = attemptID(m.task.Task.ID, u.attempt), u.attempt
	}
}

// recordLaunch updates statistics and the timer after all members of a unit were launched.
func (c *Core) recordLaunch(u *unit) {
	for _, m := range u.members {
		m.class.set.considered.recordUsed(c.now)
	}
	if !c.finishVolumesOnly(u) {
		c.setTimer(u)
	}
}

// collides reports whether the unit's attempt would have the ID of another task, or of an attempt
// that may still run.
func (c *Core) collides(u *unit) bool {
	return slices.ContainsFunc(u.members, func(m *member) bool {
		id := attemptID(m.task.Task.ID, u.attempt)
		return c.tasks[id] != nil && c.tasks[id] != m || c.attempts[id] != nil || c.replaced[id] != nil
	})
}

// beginAttempt clears the state of the previous attempt.
func (c *Core) beginAttempt(m *member) {
	m.state, m.lastUUID, m.status = offer.Staging, offer.UUID{}, nil
	m.hasStatus, m.ran, m.ended, m.ending = false, false, false, false
	m.unit.unsure = false
	if h := m.unit.history; h != nil {
		h.successAt = time.Time{}
	}
	if m.old != nil && !m.isMovableService(c) {
		m.giveUpOld()
	}
}

// taskToLaunch returns the task as the master gets it.
func (m *member) taskToLaunch(l *launch) offer.Task {
	t := m.task.Task
	t.ID, t.SlaveID, t.Resources = m.at.Task, "", l.found
	t.Priority = m.unit.priority
	t.Ports = m.at.Mappings(t.Ports)
	if m.unit.group {
		t.Gang = m.unit.id
	}
	if len(l.ports) == 0 || t.Command == nil {
		return t
	}
	command := *t.Command
	command.Environment = withPorts(command.Environment, l.ports)
	t.Command = &command
	return t
}

// portNames are the variables of the first ports, which are the most common.
var portNames = [...]string{"PORT0", "PORT1", "PORT2", "PORT3", "PORT4", "PORT5", "PORT6", "PORT7"}

// withPorts adds the variables that tell a command its ports.
func withPorts(environment []offer.Variable, ports resource.Ranges) []offer.Variable {
	n := int(ports.Count())
	out := append(make([]offer.Variable, 0, len(environment)+n+2), environment...)
	all := joinPorts(ports, n)
	for i, rest := 0, all; i < n; i++ {
		var name, text string
		text, rest, _ = strings.Cut(rest, ",")
		if i < len(portNames) {
			name = portNames[i]
		} else {
			name = "PORT" + strconv.Itoa(i)
		}
		out = append(out, offer.Variable{Name: name, Value: text})
	}
	return append(out, offer.Variable{Name: "PORT", Value: out[len(environment)].Value}, offer.Variable{Name: "PORTS", Value: all})
}

func joinPorts(ports resource.Ranges, n int) string {
	b := make([]byte, 0, 6*n)
	for p := range ports.Values() {
		b = append(strconv.AppendUint(b, p, 10), ',')
	}
	return string(b[:len(b)-1])
}

// notLaunched ends the tasks of an Accept that the session refused as invalid.
func (c *Core) notLaunched(ev NotLaunched) {
	for _, t := range ev.Tasks {
		if x := c.seats.byID[t.ID]; x != nil {
			x.unsent = true
		}
		c.handleStatus(&offer.Status{TaskID: t.ID, State: offer.Error, Source: offer.SourceMaster, Reason: offer.ReasonTaskInvalid, Message: ev.Why, Time: c.now})
	}
}
