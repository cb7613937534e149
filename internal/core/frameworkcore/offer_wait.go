package frameworkcore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// offerWaitPatience is how long the wait may last before it is a problem.
const offerWaitPatience = 30 * time.Second

// offerWait keeps offers and grants from a new session until its handler has heard of every task.
// Meanwhile the master is told that all roles are suppressed, and gets no demands, so that other
// frameworks can use the resources. The program's own suppressed roles and demands are only recorded.
//
// The zero value is a wait that is over. It never begins again.
type offerWait struct {
	active bool
	marked bool // the master has reported every task, and the handler has answered
	// unheard are the tasks whose reported status was refused or put off, and will come again.
	unheard map[offer.TaskID]bool
	example offer.TaskID // one of unheard, for the problem; empty if none is chosen
	// formerRoles are the roles before each UpdateFramework of the program. The master keeps them if
	// it refuses the update.
	formerRoles []string

	since     time.Time // of the first subscription
	problemAt time.Time // zero before the first subscription, and once it has passed
	cause     string    // as last reported; empty before problemAt
}

func (w *offerWait) miss(id offer.TaskID) {
	if w.active {
		w.unheard[id] = true
	}
}

func (w *offerWait) hear(id offer.TaskID) { delete(w.unheard, id) }

func (w *offerWait) rememberRoles(roles []string) {
	if w.active {
		w.formerRoles = append(without(w.formerRoles, roles), roles...)
	}
}

// suppressedAtMaster returns the roles in which the master is to make no offers.
func (c *Core) suppressedAtMaster() []string {
	if c.wait.active {
		return c.framework.Roles
	}
	return c.suppress.list(c.framework.Roles)
}

// advanceOfferWait runs at the end of each step.
func (c *Core) advanceOfferWait() {
	w := &c.wait
	if !w.active {
		return
	}
	if c.subscribed && w.since.IsZero() {
		w.since = c.now
		w.problemAt = c.now.Add(offerWaitPatience)
	}
	if due(w.problemAt, c.now) {
		w.problemAt = zeroTime
	}
	if !c.subscribed || c.teardown.requested {
		return
	}

	switch {
	case w.marked && len(w.unheard) == 0:
		c.endOfferWait()
	case w.problemAt.IsZero():
		if cause := c.offerWaitCause(); cause != w.cause {
			w.cause = cause
			c.sendProblems()
		}
	}
}

// endOfferWait gives the master the program's own suppressed roles and demands.
func (c *Core) endOfferWait() {
	was := c.wait
	c.wait = offerWait{}
	if was.cause != "" {
		c.sendProblems()
	}

	c.reviveAfterWait(was.formerRoles)
	c.sendDemands(&message.Demands{}, c.sortedDemands())
}

// reviveAfterWait revives each role that the program has not suppressed. The master refuses a whole
// Revive for one role that the framework lacks, as when the policy withholds it or has refused an
// update. So each call names no role, or only one.
func (c *Core) reviveAfterWait(formerRoles []string) {
	roles := append(without(formerRoles, c.framework.Roles), c.framework.Roles...)
	wanted := without(roles, c.suppress.roles)
	if len(wanted) == len(roles) {
		c.send(&message.Revive{})
		return
	}

	for _, role := range wanted {
		c.send(&message.Revive{Roles: []string{role}})
	}
}

// refuseForeignRole answers a Revive during the wait as the master would.
func (c *Core) refuseForeignRole(roles []string) {
	foreign := slices.IndexFunc(roles, func(role string) bool { return !slices.Contains(c.framework.Roles, role) })
	if foreign >= 0 {
		text := fmt.Sprintf("revive: role %.60q is not among the framework's", roles[foreign])
		c.enqueue(delivery{message: &message.Error{Reason: offer.ReasonInvalidField, Message: text}})
	}
}

func (c *Core) offerWaitCause() string {
	w := &c.wait
	if !w.unheard[w.example] {
		w.example = ""
		for id := range w.unheard { // in any order: the least is kept
			if w.example == "" || id < w.example {
				w.example = id
			}
		}
	}

	switch {
	case w.example != "":
		return "its Status handler has not accepted a status of task " + string(w.example)
	case c.completeness.stage == markAsked:
		return "slaves that may run its tasks have yet to register with the new leader"
	}
	return "its handlers have yet to get through the statuses of its tasks"
}

// offerWaitProblems returns the problem of a long wait, or none.
func (c *Core) offerWaitProblems() []offer.Problem {
	if c.wait.cause == "" {
		return nil
	}
	return []offer.Problem{{
		Code:     "offers-withheld",
		Severity: offer.SeverityWarning,
		Kind:     "framework",
		Subject:  c.framework.Name,
		Since:    c.wait.since,
		Message:  "gets no offers, because " + c.wait.cause,
		Advice: "Bring the slaves back or wait for their timeout, and have Status return nil or ErrHeld. " +
			"A scheduler that stores each launch first can set Config.StoresAttempts.",
	}}
}
