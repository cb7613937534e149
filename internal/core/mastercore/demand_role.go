package mastercore

import (
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// A framework is not told when an update of its roles is committed, so it may declare demands in a new
// role before then. They wait for the commit, up to offer.MaxAllDemandBytes; further ones are refused.
const maxEarlyDemands = offer.MaxAllDemandBytes / offer.MaxDemandBytes

// deferEarlyDemands keeps the demands whose role is being added, and returns the rest of the call.
func (c *Core) deferEarlyDemands(f *framework, m *message.Demands) (withdraw []offer.DemandID, declare []offer.Demand) {
	pending := c.pendingInfos(f)
	if len(pending)+len(f.earlyDemands) == 0 {
		return m.Withdraw, m.Declare
	}
	withdraw = slices.Clip(m.Withdraw)
	f.earlyDemands = slices.DeleteFunc(f.earlyDemands, func(d offer.Demand) bool { return slices.Contains(withdraw, d.ID) })
	for _, d := range m.Declare {
		f.earlyDemands = slices.DeleteFunc(f.earlyDemands, func(old offer.Demand) bool { return old.ID == d.ID })
		adds := func(p *pendingInfo) bool { return slices.Contains(p.info.Roles, d.Role) }
		if slices.Contains(f.info.Roles, d.Role) || !slices.ContainsFunc(pending, adds) ||
			len(f.earlyDemands) == maxEarlyDemands || offer.SizeOfDemand(&d) > offer.MaxDemandBytes {
			declare = append(declare, d)
			continue
		}
		f.earlyDemands = append(f.earlyDemands, d)
		withdraw = append(withdraw, d.ID) // it replaces a demand of this ID in another role
	}
	return withdraw, declare
}

// declareEarlyDemands runs after each commit about a framework. A demand whose role did not come is
// refused then.
func (c *Core) declareEarlyDemands(n uint32, f *framework) {
	if early := f.earlyDemands; len(early) > 0 {
		f.earlyDemands = nil
		c.changeDemands(n, f, &message.Demands{Declare: early})
	}
}
