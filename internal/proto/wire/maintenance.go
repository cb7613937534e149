package wire

import "github.com/meros-project/meros/internal/core/message"

func maintenanceMessages(t *[256]kind[message.Message]) {
	t[message.KindInverseOffers] = msg(fields(3, func(c *codec, v *message.InverseOffers) {
		text(c, &v.Framework)
		list(c, &v.Offers, (*codec).inverseOffer)
		list(c, &v.Rescinded, text)
	}))
	t[message.KindAnswerInverse] = msg(fields(3, func(c *codec, v *message.AnswerInverse) {
		list(c, &v.Offers, text)
		c.flag(&v.Accept)
		c.filter(&v.Filter)
	}))
}

func (c *codec) inverseOffer(v *message.InverseOffer) {
	o := c.open(4)
	text(c, &v.ID)
	text(c, &v.Slave)
	text(c, &v.Address)
	c.unavailability(&v.Unavailability)
	c.shut(o)
}

func (c *codec) machine(v *message.Machine) {
	o := c.open(2)
	text(c, &v.Hostname)
	text(c, &v.IP)
	c.shut(o)
}

func (c *codec) window(v *message.Window) {
	o := c.open(3)
	list(c, &v.Machines, (*codec).machine)
	c.moment(&v.Start)
	signed(c, &v.Duration)
	c.shut(o)
}
