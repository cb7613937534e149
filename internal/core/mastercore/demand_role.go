package mastercore

import (
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// A framework is not told when an update of its roles is committed, so it may declare demands in a new
// role before then. They wait for the commit, up to offer.MaxAllDemandBytes; further ones are refused.
const maxEarlyDemands = offer.MaxAllDemandBytes / offer.MaxDemandBytes

// isJoining reports whether an uncommitted update of the framework lists the role.
func (c *Core) isJoining(f *framework, role string) bool {
	return slices.ContainsFunc(c.pendingInfos(f), func(p *pendingInfo) bool { return slices.Contains(p.info.Roles, role) })
}

// deferEarlyDemands keeps the demands whose role is being added, and returns the rest of the call.
func (c *Core) deferEarlyDemands(f *framework, m *message.Demands) (withdraw []offer.DemandID, declare []offer.Demand) {
	if len(c.pendingInfos(f))+len(f.earlyDemands) == 0 {
		return m.Withdraw, m.Declare
	}
	withdraw = slices.Clip(m.Withdraw)
	f.earlyDemands = slices.DeleteFunc(f.earlyDemands, func(d offer.Demand) bool { return slices.Contains(withdraw, d.ID) })
	for _, d := range m.Declare {
		f.earlyDemands = slices.DeleteFunc(f.earlyDemands, func(old offer.Demand) bool { return old.ID == d.ID })
		if slices.Contains(f.info.Roles, d.Role) || !c.isJoining(f, d.Role) ||
			len(f.earlyDemands) == maxEarlyDemands || offercheck.SizeOfDemand(&d) > offer.MaxDemandBytes {
			declare = append(declare, d)
			continue
		}
		f.earlyDemands = append(f.earlyDemands, d)
		withdraw = append(withdraw, d.ID) // it replaces a demand of this ID in another role
	}
	return withdraw, declare
}

// repeatEarlyCalls runs after each commit about a framework. A demand or request whose role did not
// come is refused then.
func (c *Core) repeatEarlyCalls(n uint32, f *framework) {
	requests := f.earlyRequests
	f.earlyRequests = nil
	for _, m := range requests {
		c.request(f, m)
	}

	if early := f.earlyDemands; len(early) > 0 {
		f.earlyDemands = nil
		c.changeDemands(n, f, &message.Demands{Declare: early})
	}
}
