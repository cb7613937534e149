package allocator

import "github.com/meros-project/meros/offer/resource"

// SetKept replaces the amount of free resources that the master keeps for a client's services. It
// counts in the fair order as if the client held it, but not in quotas or in Usage.Held. A master
// uses this method if its allocator has it.
func (a *Hierarchical) SetKept(who Client, amounts resource.Quantities) {
	c := a.findClient(who.Framework, who.Role)
	if c == nil {
		return
	}
	a.chargeKept(c, -1)
	c.kept = a.vecOf(amounts)
	a.chargeKept(c, 1)
	a.reorder(c)
}

// releaseKept takes the kept room of a client that is about to be deleted off its roles.
func (a *Hierarchical) releaseKept(c *client) {
	if c.kept != nil {
		a.chargeKept(c, -1)
		c.kept = nil
		a.reorder(c)
	}
}

func (a *Hierarchical) chargeKept(c *client, sign int64) {
	c.held.addVec(c.kept, sign)
	c.role.direct.addVec(c.kept, sign)
	for r := c.role; r != a.root; r = r.parent {
		r.held.addVec(c.kept, sign)
		r.kept.addVec(c.kept, sign)
	}
}
