package core

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// The events by which a durable queue changes a task or a group that it has submitted.
type (
	// Amended sets the priority and the time limit of the attempts that have not begun. What is nil
	// stays as it is.
	Amended struct {
		ID            string
		Priority      *int
		MaxCompletion *time.Duration
	}
	// Requeued kills an attempt, if it still runs. However that ends, another follows, and it counts as
	// neither a failure nor a loss.
	Requeued struct {
		ID      string
		Attempt int
	}
)

func (Amended) event()  {}
func (Requeued) event() {}

func (c *Core) amend(ev Amended) {
	u := c.unitOf(ev.ID)
	if u == nil {
		return
	}
	if u.phase == waiting {
		c.dequeue(u)
		defer c.markWaiting(u)
	}
	if ev.Priority != nil {
		u.priority = *ev.Priority
	}
	for i := 0; ev.MaxCompletion != nil && i < len(u.members); i++ {
		u.members[i].task.Task.MaxCompletion = *ev.MaxCompletion
	}
}

func (c *Core) requeueAttempt(ev Requeued) {
	if u := c.unitOf(ev.ID); u != nil && u.phase == placed && u.attempt == ev.Attempt && u.members[0].at.Task != "" {
		u.requeued = ev.Attempt
		for _, m := range u.members {
			m.ending = true
		}
		c.killAgain(u)
		c.setTimer(u)
	}
}

// firstHasSucceeded reports whether a group with EndWithFirst has done its work.
func (u *unit) firstHasSucceeded() bool {
	first := u.members[0]
	return u.endWithFirst && first.ended && first.state == offer.Finished
}

// forgiveOthers makes the ends of all members successes once the first has succeeded, in whichever
// order they have come: a member may fail because the first is gone, and be reported before it.
func (u *unit) forgiveOthers() {
	if !u.firstHasSucceeded() {
		return
	}
	u.cause = nil
	for _, m := range u.members {
		if m.ended && m.state != offer.Finished {
			m.state = offer.Finished
			m.status.State, m.status.Reason, m.status.Exit = offer.Finished, offer.ReasonNone, nil
			m.status.Message = "ended with the first member"
		}
	}
}
