package wire

import "github.com/meros-project/meros/internal/core/message"

func (c *codec) guard(v *message.Guard) {
	o := c.open(4)
	text(c, &v.Slave)
	text(c, &v.IP)
	number(c, &v.Version)
	list(c, &v.Ports, (*codec).guardedPorts)
	c.shut(o)
}

func (c *codec) guardedPorts(v *message.GuardedPorts) {
	o := c.open(2)
	text(c, &v.Role)
	list(c, &v.Numbers, number)
	c.shut(o)
}

func (c *codec) confirmation(v *message.Confirmation) {
	o := c.open(4)
	text(c, &v.Slave)
	number(c, &v.Version)
	text(c, &v.From)
	number(c, &v.Run)
	c.shut(o)
}

func (c *codec) peerState(v *message.Peer) {
	o := c.open(2)
	text(c, &v.Slave)
	number(c, &v.State)
	c.shut(o)
}

func (c *codec) summary(v *message.Summary) {
	o := c.open(2)
	list(c, &v.Guards, number)
	list(c, &v.Members, number)
	c.shut(o)
}

func (c *codec) difference(v *message.Difference) {
	o := c.open(2)
	list(c, &v.Buckets, number)
	list(c, &v.Held, (*codec).peerEntry)
	c.shut(o)
}

func (c *codec) peerEntry(v *message.PeerEntry) {
	o := c.open(2)
	text(c, &v.Slave)
	number(c, &v.Value)
	c.shut(o)
}
