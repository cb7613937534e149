package wire

import "github.com/meros-project/meros/offer"

func (c *codec) files(v *offer.Files) {
	const released = 4
	fields := 5
	if c.enc && !v.OutputsOnFailure {
		fields = released
	}
	o := c.open(fields)
	list(c, &v.Inputs, (*codec).input)
	list(c, &v.Outputs, text)
	c.flag(&v.Logs)
	text(c, &v.Tenant)
	if fields > released {
		c.flag(&v.OutputsOnFailure)
	}
	c.shut(o)
}

func (c *codec) input(v *offer.Input) {
	o := c.open(3)
	text(c, &v.Path)
	text(c, &v.Ref)
	text(c, &v.Job)
	c.shut(o)
}
