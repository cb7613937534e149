package sim

import (
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// pingPatience is the ping interval by a leader's clock that is a tenth fast.
const pingPatience = mastercore.DefaultPingInterval * 9 / 10

// A slaveContact knows from the simulated network whether a leader can reach a slave. A leader's own
// word would let it excuse itself. The maps are looked up.
type slaveContact struct {
	r       *reign
	waiting map[*link]int64 // since when a ping has had no message in reply
	joining map[*link]bool  // the slave has asked to register again
}

func newSlaveContact(r *reign) slaveContact {
	return slaveContact{r, map[*link]int64{}, map[*link]bool{}}
}

func (c *slaveContact) heard(l *link, m message.Message) {
	delete(c.waiting, l)
	if _, is := m.(*message.SlaveReregister); is {
		c.joining[l] = true
	}
}

func (c *slaveContact) welcomed(l *link) { delete(c.joining, l) }

// pinged sees a ping leave, and reports whether an earlier one was missed.
func (c *slaveContact) pinged(l *link) bool {
	if _, waits := c.waiting[l]; !waits {
		c.waiting[l] = c.r.m.w.ns
	}
	return c.silent(l)
}

func (c *slaveContact) silent(l *link) bool {
	since, waits := c.waiting[l]
	return waits && c.r.m.w.ns-since >= int64(pingPatience)
}

// lost reports whether a slave is not registered on a working connection.
func (c *slaveContact) lost(id offer.SlaveID) bool {
	s, l := c.r.m.w.history.machines[id], c.r.watch.slaves[id]
	return s == nil || l == nil || l != s.conn || l.severed || l.dismissed || c.joining[l] || c.silent(l)
}
