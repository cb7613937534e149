package wire

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func serviceMessages(t *[256]kind[message.Message]) {
	t[message.KindSetReady] = msg(fields(3, func(c *codec, v *message.SetReady) {
		text(c, &v.Task)
		text(c, &v.Slave)
		c.flag(&v.Ready)
	}))
	t[message.KindTaskReady] = msg(fields(3, func(c *codec, v *message.TaskReady) {
		text(c, &v.Framework)
		text(c, &v.Task)
		c.flag(&v.Ready)
	}))
	t[message.KindTaskService] = msg(fields(3, func(c *codec, v *message.TaskService) {
		text(c, &v.Framework)
		text(c, &v.Task)
		c.serviceState(&v.State)
	}))
	t[message.KindFollowServices] = msg(fields(13, func(c *codec, v *message.FollowServices) {
		c.flag(&v.Begin)
		list(c, &v.Follow, text)
		list(c, &v.Unfollow, text)
		optional(c, &v.Guard, (*codec).guard)
		list(c, &v.Confirm, (*codec).confirmation)
		list(c, &v.Known, text)
		number(c, &v.HeldPorts)
		number(c, &v.Run)
		c.flag(&v.Resume)
		c.flag(&v.Again)
		optional(c, &v.GuardsDiffer, (*codec).difference)
		optional(c, &v.MembersDiffer, (*codec).difference)
		c.flag(&v.Lookups)
	}))
	t[message.KindServices] = msg(fields(11, func(c *codec, v *message.Services) {
		c.flag(&v.Reset)
		c.flag(&v.All)
		c.flag(&v.More)
		list(c, &v.Updates, (*codec).serviceUpdate)
		list(c, &v.Ports, (*codec).servicePort)
		list(c, &v.Guards, (*codec).guard)
		list(c, &v.Confirmed, (*codec).confirmation)
		list(c, &v.Peers, (*codec).peerState)
		optional(c, &v.Summary, (*codec).summary)
		c.flag(&v.KeepPorts)
		list(c, &v.Unheard, text)
	}))
}

func (c *codec) serviceState(v *message.ServiceState) {
	o := c.open(4)
	text(c, &v.IP)
	c.flag(&v.Up)
	c.flag(&v.Ready)
	c.flag(&v.Exited)
	c.shut(o)
}

func (c *codec) serviceUpdate(v *message.ServiceUpdate) {
	o := c.open(5)
	text(c, &v.Name)
	c.flag(&v.Exists)
	c.flag(&v.Replace)
	list(c, &v.Changes, (*codec).endpointChange)
	c.flag(&v.Parent)
	c.shut(o)
}

func (c *codec) endpointChange(v *message.EndpointChange) {
	o := c.open(6)
	text(c, &v.Endpoint.Framework)
	text(c, &v.Endpoint.Task)
	text(c, &v.Endpoint.Slave)
	text(c, &v.Endpoint.IP)
	list(c, &v.Endpoint.Ports, (*codec).endpointPort)
	c.flag(&v.Remove)
	c.shut(o)
}

func (c *codec) endpointPort(v *offer.EndpointPort) {
	o := c.open(5)
	text(c, &v.Name)
	c.flag(&v.UDP)
	number(c, &v.Number)
	number(c, &v.VirtualPort)
	number(c, &v.ServicePort)
	c.shut(o)
}

func (c *codec) servicePort(v *message.ServicePort) {
	o := c.open(4)
	number(c, &v.Port)
	c.flag(&v.UDP)
	text(c, &v.Name)
	c.flag(&v.Narrow)
	c.shut(o)
}
