package mesosv1

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// requestID names the demand that a framework's latest REQUEST made in a role.
// The role is hashed because it may be longer than an ID and may hold slashes.
func requestID(role string) offer.DemandID {
	sum := sha256.Sum256([]byte(role))
	return offer.DemandID(fmt.Sprintf("request-%x", sum[:6]))
}

// messages turns a REQUEST into one demand for each role that its resources are allocated to, by
// default the framework's first. It replaces the REQUEST before it. It also says how large a plain
// offer must be to be of use, which is all that an allocator without demands can honour.
func (r *Call_Request) messages(f *offer.Framework) (out, answers []message.Message, err error) {
	hint := &message.Request{Role: f.Roles[0]}
	units := make([][]offer.Unit, len(f.Roles))
	for i, one := range r.GetRequests() {
		field := fmt.Sprintf("request.requests[%d].resources", i)
		rs, err := readResources(field, one.GetResources())
		if err != nil {
			return nil, nil, err
		}
		hint.Needs = append(hint.Needs, rs.Quantities())
		if len(rs) == 0 {
			continue
		}
		role := cmp.Or(one.GetResources()[0].GetAllocationInfo().GetRole(), f.Roles[0])
		at := slices.Index(f.Roles, role)
		if at < 0 {
			return nil, nil, fmt.Errorf("%s[0].allocation_info.role %.60q: is not the framework's (allowed: %q)", field, role, f.Roles)
		}
		unit := offer.Unit{Resources: rs, Count: 1, Slave: offer.SlaveID(one.GetAgentId().GetValue())}
		if n := len(units[at]); n > 0 && units[at][n-1].Slave == unit.Slave && units[at][n-1].Resources.Equal(rs) {
			units[at][n-1].Count++
		} else {
			units[at] = append(units[at], unit)
		}
	}
	demands := &message.Demands{}
	for at, role := range f.Roles {
		if len(units[at]) == 0 {
			demands.Withdraw = append(demands.Withdraw, requestID(role))
			continue
		}
		d := offer.Demand{ID: requestID(role), Role: role, Units: units[at]}
		if bad := offercheck.ValidateDemand(&d); bad != nil {
			return nil, nil, fmt.Errorf("request.requests: %s", bad.Message)
		}
		demands.Declare = append(demands.Declare, d)
	}
	return []message.Message{hint, demands}, nil, nil
}

// withdrawRequests ends the demands of these roles, or of all: a Mesos framework expects no more
// offers after SUPPRESS.
func withdrawRequests(f *offer.Framework, roles []string) *message.Demands {
	if len(roles) == 0 {
		roles = f.Roles
	}
	m := &message.Demands{}
	for _, role := range roles {
		m.Withdraw = append(m.Withdraw, requestID(role))
	}
	return m
}
