package launchercore

import "time"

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
