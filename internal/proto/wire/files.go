package wire

import "github.com/meros-project/meros/offer"

// filesGuard does for Task.Files what secretsGuard does for Task.Secrets. It precedes that one.
const filesGuard = "this task uses the file store: upgrade the masters and slaves/"

func (c *codec) taskFiles(v *offer.Task) {
	optional(c, &v.Files, (*codec).files)
	if last := len(v.Volumes) - 1; !c.enc && v.Files.Transfers() && last >= 0 && v.Volumes[last].ContainerPath == filesGuard {
		if v.Volumes = v.Volumes[:last]; last == 0 {
			v.Volumes = nil
		}
	}
}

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
