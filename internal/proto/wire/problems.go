package wire

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func problemMessages(t *[256]kind[message.Message]) {
	t[message.KindProblems] = msg(fields(2, func(c *codec, v *message.Problems) {
		list(c, &v.Problems, (*codec).problem)
		c.flag(&v.Announced)
	}))
	t[message.KindDraining] = msg(fields(3, func(c *codec, v *message.Draining) {
		text(c, &v.Notice.Slave)
		signed(c, &v.Notice.Remaining)
		c.flag(&v.Notice.Cancelled)
	}))
}

func (c *codec) problem(v *offer.Problem) {
	o := c.open(7)
	text(c, &v.Kind)
	text(c, &v.Subject)
	text(c, &v.Message)
	c.moment(&v.Since)
	text(c, &v.Code)
	text(c, &v.Severity)
	text(c, &v.Advice)
	c.shut(o)
}
