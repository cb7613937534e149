package wire

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func volumeListMessages(t *[256]kind[message.Message]) {
	t[message.KindListVolumes] = msg(fields(5, func(c *codec, v *message.ListVolumes) {
		number(c, &v.Serial)
		number(c, &v.From)
		list(c, &v.Roles, text)
		list(c, &v.Slaves, text)
		c.flag(&v.Own)
	}))
	t[message.KindVolumePage] = msg(fields(10, func(c *codec, v *message.VolumePage) {
		number(c, &v.Serial)
		number(c, &v.From)
		number(c, &v.Next)
		list(c, &v.Volumes, (*codec).listedVolume)
		list(c, &v.Complete, text)
		c.flag(&v.Settling)
		text(c, new(string)) // retired
		list(c, &v.Gone, text)
		list(c, &v.TakenDown, text)
		list(c, &v.Unscheduled, text)
	}))
}

func (c *codec) listedVolume(v *offer.ListedVolume) {
	o := c.open(9)
	text(c, &v.ID)
	text(c, &v.Role)
	text(c, &v.Slave)
	text(c, &v.Hostname)
	list(c, &v.Labels, (*codec).label)
	c.flag(&v.Own)
	c.flag(&v.Unconfirmed)
	c.support(&v.Support)
	c.flag(&v.Withheld)
	c.shut(o)
}
