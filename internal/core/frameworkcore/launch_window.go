package frameworkcore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const (
	// launchWindowBytes is the weight of the launches that may be on their way to one slave.
	launchWindowBytes = 4 << 20
	// maxOfferDelay is about half of the time after which a master may rescind a grant. A task can be
	// silent for long after it has arrived, as while its image is pulled.
	maxOfferDelay = 800 * time.Millisecond
)

// launchWindow is the flow control of launches. While a slave's window is full, its offers reach the
// handler late. Delaying the launches themselves would also delay every message behind them, since a
// kill must not overtake its launch.
type launchWindow struct {
	bytes     map[offer.SlaveID]int // the weight of the launches that have had no status
	delayed   []offer.Offer
	releaseAt time.Time // when all of delayed are delivered; zero if there are none
}

// windowShare is what one launch counts against a slave's window.
type windowShare struct {
	slave offer.SlaveID
	bytes int
}

func (w *launchWindow) full(slave offer.SlaveID) bool { return w.bytes[slave] >= launchWindowBytes }

// enter counts a launch. It returns nil for one without weight.
func (w *launchWindow) enter(t *offer.Task, slave offer.SlaveID) *windowShare {
	weight := message.LaunchWeight(t)
	if weight == 0 {
		return nil
	}
	if w.bytes == nil {
		w.bytes = map[offer.SlaveID]int{}
	}
	w.bytes[slave] += weight
	return &windowShare{slave, weight}
}

// leaveWindow follows any status of a task.
func (c *Core) leaveWindow(t *trackedTask) {
	w, share := &c.window, t.inWindow
	if share == nil {
		return
	}
	t.inWindow = nil
	wasFull := w.full(share.slave)
	w.bytes[share.slave] -= share.bytes
	if w.bytes[share.slave] == 0 {
		delete(w.bytes, share.slave)
	}
	if wasFull && !w.full(share.slave) {
		c.deliverOffers(c.delayOffers(c.takeDelayed()))
	}
	if len(w.delayed) == 0 {
		w.releaseAt = zeroTime
	}
}

// delayOffers sets aside the offers of slaves with a full window, and returns the others. The grants
// of a gang are of use only together, so they are never delayed.
func (c *Core) delayOffers(offers []offer.Offer) (ready []offer.Offer) {
	w := &c.window
	if len(w.bytes) == 0 {
		return offers
	}
	for _, o := range offers {
		d := c.demands.byID[o.Demand]
		ofGang := d != nil && d.Gang
		if w.full(o.SlaveID) && !ofGang {
			w.delayed = append(w.delayed, o)
		} else {
			ready = append(ready, o)
		}
	}
	if len(w.delayed) > 0 && w.releaseAt.IsZero() {
		w.releaseAt = c.now.Add(maxOfferDelay)
	}
	return ready
}

// takeDelayed removes the delayed offers, and returns those that are still valid.
func (c *Core) takeDelayed() []offer.Offer {
	delayed := c.window.delayed
	c.window.delayed = nil
	return slices.DeleteFunc(delayed, func(o offer.Offer) bool {
		_, valid := c.Offer(o.ID)
		return !valid
	})
}

func (c *Core) releaseDelayed() {
	c.window.releaseAt = zeroTime
	c.deliverOffers(c.takeDelayed())
}

func (c *Core) deliverOffers(offers []offer.Offer) {
	if len(offers) > 0 {
		c.enqueue(delivery{message: &message.Offers{Offers: offers}, mustDeliver: true})
	}
}
