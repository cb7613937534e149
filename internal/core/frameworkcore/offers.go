package frameworkcore

import (
	"maps"
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// An openOffer is an offer that the program has not answered yet.
type openOffer struct {
	slave  offer.SlaveID
	demand offer.DemandID // empty for a plain offer
	units  []int
}

// handleOffers records and delivers offers, or declines them if the handler's queue is full.
func (c *Core) handleOffers(m *message.Offers) {
	if c.queueFull() {
		back := &message.Decline{}
		for i := range m.Offers {
			back.Offers = append(back.Offers, m.Offers[i].ID)
		}
		c.logEvent("offers declined", "", offer.ReasonSlowConsumer, "the handler is too slow")
		c.send(back)
		return
	}
	for i := range m.Offers {
		o := &m.Offers[i]
		c.offers[o.ID] = openOffer{o.SlaveID, o.Demand, slices.Clone(o.Units)}
	}
	c.deliverOffers(c.delayOffers(m.Offers))
}

func (c *Core) handleRescind(m *message.Rescind) {
	var gone []offer.OfferID
	for _, id := range m.Offers {
		if _, ok := c.offers[id]; ok {
			delete(c.offers, id)
			gone = append(gone, id)
		}
	}
	if len(gone) > 0 {
		c.enqueue(delivery{message: &message.Rescind{Offers: gone}})
	}
}

// rescindAll rescinds the offers of an earlier subscription.
func (c *Core) rescindAll() {
	if len(c.offers) == 0 {
		return
	}
	ids := slices.Sorted(maps.Keys(c.offers))
	clear(c.offers)
	c.enqueue(delivery{message: &message.Rescind{Offers: ids}})
}

// accept sends an Accept. It checks the offers first, so that the program learns at once of one
// that is gone.
func (c *Core) accept(m *message.Accept) {
	slave, reason, text := c.checkOffers(m.Offers)
	var valid []offer.OfferID
	var ended []offer.DemandID
	for _, id := range m.Offers {
		if o, ok := c.offers[id]; ok {
			delete(c.offers, id)
			valid = append(valid, id)
			if reason == offer.ReasonNone && len(m.Operations) > 0 && c.consumeGrant(o) {
				ended = append(ended, o.demand)
			}
		}
	}
	if reason != offer.ReasonNone {
		c.dropAccept(m, reason, text)
		if c.subscribed && len(valid) > 0 {
			c.send(&message.Decline{Offers: valid, Filter: m.Filter})
		}
		return
	}
	whole := *m
	whole.Operations = slices.Clone(m.Operations)
	for i := range whole.Operations {
		whole.Operations[i].Tasks = c.trackLaunches(whole.Operations[i].Tasks, slave)
	}
	for _, p := range whole.Parts(c.cfg.PartBytes) {
		c.send(p)
	}
	// The master keeps a demand if it refuses every launch, or has rescinded the grant meanwhile (D6).
	if len(ended) > 0 {
		c.sendDemands(&message.Demands{Withdraw: ended}, nil)
	}
}

func (c *Core) checkOffers(ids []offer.OfferID) (slave offer.SlaveID, reason offer.Reason, text string) {
	if !c.subscribed {
		return "", offer.ReasonMasterDisconnected, "there is no connection to a master"
	}
	if len(ids) == 0 {
		return "", offer.ReasonInvalidOffers, "no offer is named"
	}
	for i, id := range ids {
		o, ok := c.offers[id]
		s := o.slave
		switch {
		case !ok:
			return "", offer.ReasonInvalidOffers, "offer " + string(id) + " is not valid any more"
		case i > 0 && s != slave:
			return "", offer.ReasonInvalidOffers, "the offers are of different slaves: " + string(slave) + " and " + string(s)
		case slices.Contains(ids[:i], id):
			return "", offer.ReasonInvalidOffers, "offer " + string(id) + " is named twice"
		}
		slave = s
	}
	return slave, offer.ReasonNone, ""
}

// dropAccept answers an Accept that cannot be sent as the master would, with a dropped status for
// each task and operation. A task that was launched before gets none, because its first launch may
// be running (T8).
func (c *Core) dropAccept(m *message.Accept, reason offer.Reason, text string) {
	for i := range m.Operations {
		op := &m.Operations[i]
		for j := range op.Tasks {
			if t := c.tasks[op.Tasks[j].ID]; t != nil && !t.killOnly {
				c.logEvent("launch repeated", op.Tasks[j].ID, reason, text)
				continue
			}
			c.enqueue(delivery{message: &message.Update{Status: &offer.Status{TaskID: op.Tasks[j].ID, State: offer.Dropped.ForFramework(c.framework.Capabilities),
				Source: offer.SourceMaster, Reason: reason, Message: text, Time: c.now}}, mustDeliver: true})
		}
		if op.ID != "" {
			c.enqueue(delivery{message: &message.OperationUpdate{Framework: c.framework.ID, Status: offer.OperationStatus{ID: op.ID,
				State: offer.OperationDropped, Reason: reason, Message: text}}, mustDeliver: true})
		}
	}
}

// trackLaunches returns a copy of tasks with their slave filled in, and starts to track them.
func (c *Core) trackLaunches(tasks []offer.Task, slave offer.SlaveID) []offer.Task {
	if len(tasks) == 0 {
		return nil
	}
	out := slices.Clone(tasks)
	for i := range out {
		if out[i].SlaveID == "" {
			out[i].SlaveID = slave
		}
		if t := c.tasks[out[i].ID]; t == nil || t.killOnly {
			c.tasks[out[i].ID] = &trackedTask{slave: slave, lease: out[i].Lease, launchedAt: c.now, state: offer.Staging,
				inWindow: c.window.enter(&out[i], slave)}
		}
	}
	return out
}
