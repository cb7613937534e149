package master

import (
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// maxViewReads bounds the reads from a view that one connection has in flight.
const maxViewReads = 4

// serveRead answers on a goroutine of its own, so that the loop never waits for the disk.
func (ep *epoch) serveRead(c *conn, e mastercore.ServeRead) {
	answer := &message.StoreAnswer{Seq: e.Read.Seq, Viewed: true}
	if c.viewReads.Load() >= maxViewReads {
		answer.Reason = offer.ReasonRegistryUnavailable
		c.sendNow(ep.envelope(answer))
		return
	}
	c.viewReads.Add(1)
	ep.m.wg.Go(func() {
		var err error
		answer.Excerpts, answer.Reason, err = ep.m.fsm.view().Excerpts(e.Framework, e.Instance, *e.Read.View)
		ep.m.limits.Current().Describe(&answer.Excerpts)
		c.viewReads.Add(-1)
		if err == nil { // or else this master stops, and the session asks the next
			c.sendNow(ep.envelope(answer))
		}
	})
}
