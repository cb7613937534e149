package wire

import "github.com/meros-project/meros/internal/core/message"

func useMessages(t *[256]kind[message.Message]) {
	t[message.KindUseQuery] = msg(fields(2, func(c *codec, v *message.UseQuery) {
		number(c, &v.Seq)
		list(c, &v.Containers, (*codec).containerRef)
	}))
	t[message.KindUseAnswer] = msg(fields(3, func(c *codec, v *message.UseAnswer) {
		number(c, &v.Seq)
		list(c, &v.Containers, (*codec).containerUse)
		text(c, &v.Error)
	}))
}

func (c *codec) containerRef(v *message.ContainerRef) {
	o := c.open(3)
	text(c, &v.Framework)
	text(c, &v.Task)
	text(c, &v.Executor)
	c.shut(o)
}

func (c *codec) containerUse(v *message.ContainerUse) {
	o := c.open(2)
	c.flag(&v.Measured)
	c.use(&v.Use)
	c.shut(o)
}

func (c *codec) use(v *message.Use) {
	o := c.open(9)
	number(c, &v.Tasks)
	number(c, &v.MicroCPUs)
	number(c, &v.RequestedMicroCPUs)
	number(c, &v.Memory)
	number(c, &v.RequestedMemory)
	number(c, &v.Volumes)
	number(c, &v.VolumeSize)
	number(c, &v.Periods)
	number(c, &v.ThrottledPeriods)
	c.shut(o)
}

func (c *codec) useReport(v *message.UseReport) {
	o := c.open(3)
	list(c, &v.Roles, (*codec).namedUse)
	list(c, &v.Throttled, (*codec).throttledTask)
	text(c, &v.Error)
	c.shut(o)
}

func (c *codec) namedUse(v *message.NamedUse) {
	o := c.open(2)
	text(c, &v.Name)
	c.use(&v.Use)
	c.shut(o)
}

func (c *codec) throttledTask(v *message.ThrottledTask) {
	o := c.open(5)
	text(c, &v.Framework)
	text(c, &v.Task)
	text(c, &v.Name)
	signed(c, &v.For)
	number(c, &v.Percent)
	c.shut(o)
}
