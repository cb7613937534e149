package controllercore

import (
	"maps"
	"time"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/offer"
)

// A hold keeps a task off its volumes while a client copies them. It is not stored: if a new leader
// starts the task meanwhile, the slave refuses the copy.
type hold struct {
	token string // chosen by the client
	until time.Time
}

func (c *Core) volumesHeld(o *object, t *task) bool { return c.now.Before(o.holds[t.ID].until) }

// serveHold begins, renews or releases a hold. The task is parked once it has ended, and the first list
// of volumes after the hold launches it again.
func (c *Core) serveHold(o *object, q *Request) (reply Reply) {
	maps.DeleteFunc(o.holds, func(_ offer.TaskID, h hold) bool { return !c.now.Before(h.until) })
	id := offer.TaskID(q.Volumes)
	_, _, key, _ := kindapi.ParseTaskID(id)
	t, _ := o.tasks.Get(key)
	current, held := o.holds[id]

	switch {
	case q.Hold.Token == "" || len(q.Hold.Token) > offer.MaxID:
		reply.Err = c.refusal(offer.ReasonInvalidField, o.name, "token: has %d bytes (allowed: 1 to %d)", len(q.Hold.Token), offer.MaxID)
	case held && current.token != q.Hold.Token:
		reply.Err = inventory.Held(q.Volumes)
	case q.Hold.Release:
		delete(o.holds, id)
		c.surveyNow()
	case c.onHold:
		reply.Err = c.refusal(offer.ReasonOnHold, o.name, "the cluster is on hold after a restore; review meros status, then run: meros resume")
	case o.frozen != "":
		reply.Err = c.refusal(offer.ReasonInUse, o.name, "%s", o.frozen)
	case t == nil || t.ID != id || t.Progress.Home == "":
		reply.Err = c.refusal(offer.ReasonUnknownID, o.name, "has no volumes with the ID %.200q", id)
	default:
		if o.holds == nil {
			o.holds = map[offer.TaskID]hold{}
		}
		o.holds[id] = hold{q.Hold.Token, c.now.Add(inventory.HoldLease)}
		reply.Stopped = t.parked || t.Ended
		if !reply.Stopped && !t.Stopping {
			c.recall(t)
		}
	}
	return reply
}
