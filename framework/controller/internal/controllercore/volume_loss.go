package controllercore

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// A lossRecord has its object's UID, because older programs leave it behind when they delete the object.
type lossRecord struct {
	UID string `json:",omitempty"`
	inventory.Loss
}

func (o *object) lossKey() string { return lossPrefix + o.name }

func (t *task) homeName() string { return cmp.Or(t.Members[0].At.Hostname, string(t.Progress.Home)) }

// noteLoss records that a task gets empty volumes in the place of those on a gone slave. Its record
// must still name the old ones.
func (c *Core) noteLoss(o *object, t *task) {
	hadData := !t.Progress.HomeUnconfirmed && !t.awaitsData()
	if !hadData || t.Wipe {
		return
	}

	o.loss = o.loss.Plus(string(t.ID), t.homeName(), c.now.UTC())
	c.save(o, o.lossKey(), &lossRecord{o.meta.UID, *o.loss})
	c.reviewLater(o)
}

func (c *Core) dropLoss(o *object) {
	if o.loss != nil {
		o.loss = nil
		c.save(o, o.lossKey(), nil)
		c.reviewLater(o)
	}
}

// loadLoss comes after all objects. A damaged entry still says that there was a loss.
func (c *Core) loadLoss(e keyvalue.Entry) {
	o := c.objectNamed(strings.TrimPrefix(e.Key, lossPrefix))
	record := lossRecord{UID: o.meta.UID}
	_ = json.Unmarshal(e.Value, &record)

	o.loss = &record.Loss
	if o.Generation == 0 || record.UID != o.meta.UID {
		c.dropLoss(o)
	}
}

func (c *Core) serveAcknowledgement(o *object, ask Asked) {
	var refusal *offer.Refusal
	tasks := o.tasks.Values()
	switch waiting := slices.IndexFunc(tasks, (*task).awaitsData); {
	case o.Generation == 0:
		refusal = c.refusal(offer.ReasonUnknownID, o.name, "does not exist")
	case o.loss == nil && waiting >= 0:
		refusal = c.refusal(offer.ReasonInUse, o.name, "has not restarted, but waits for the data of its volumes. %s", tasks[waiting].dataAdvice())
	}
	if refusal != nil || o.loss == nil {
		c.effect(Answer{ask.Token, Reply{Err: refusal}, true})
		return
	}

	known := o.loss
	c.commit(o, []keyvalue.Change{entry(o.lossKey(), nil)}, false, func(err *offer.Refusal) {
		if err == nil && o.loss == known { // a later loss stores the entry again
			c.dropLoss(o)
		}
		c.effect(Answer{Token: ask.Token, Reply: Reply{Err: err}})
	})
}
