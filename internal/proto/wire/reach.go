package wire

import "github.com/meros-project/meros/internal/core/message"

func (c *codec) masters(v *message.Masters) {
	o := c.open(4)
	list(c, &v.Addresses, text[string])
	signed(c, &v.PingInterval)
	c.flag(&v.Survey)
	signed(c, &v.Spread)
	c.shut(o)
}

func (c *codec) reach(v *message.Reach) {
	o := c.open(5)
	signed(c, &v.Masters)
	signed(c, &v.Slaves)
	c.flag(&v.Stalled)
	signed(c, &v.Handovers)
	signed(c, &v.SinceHandover)
	c.shut(o)
}
