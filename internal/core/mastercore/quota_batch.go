package mastercore

import (
	"fmt"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// maxQuotas is how many roles one call may change.
const maxQuotas = 256

// quotasChange is a change of several quotas that waits for the registry, in one log entry.
type quotasChange struct {
	roles []*roleChange
	to    answerTo
}

// operateQuotas sets the quotas of several roles, all or none.
func (c *Core) operateQuotas(m *message.Operate, to answerTo) {
	ch := &quotasChange{to: to}
	var ops []registry.Op
	for _, q := range m.Quotas {
		op := &registry.SetRole{Role: q.Role, Guarantee: &q.Guarantee, Limit: &q.Limit}
		ch.roles, ops = append(ch.roles, &roleChange{op: op}), append(ops, op)
	}
	bad := c.checkRoles(ch.roles)
	if bad == nil {
		bad = c.checkQuotas(m)
	}
	if bad != nil || len(ops) == 0 {
		c.answer(to, bad)
		return
	}
	for _, r := range ch.roles {
		c.beginRoleChange(r)
	}
	c.propose(ch, ops...)
}

// checkRoles refuses whatever the registry would refuse, because it applies commands one by one.
func (c *Core) checkRoles(changes []*roleChange) *offer.Refusal {
	if len(changes) > maxQuotas {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("quotas: %d roles (allowed: at most %d)", len(changes), maxQuotas))
	}
	if c.roles.Len()+len(c.changing)+len(changes) > registry.MaxRoles {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("quotas: could exceed the %d roles that may be configured (allowed: one role in each call)", registry.MaxRoles))
	}
	seen := map[string]bool{} // never ranged over
	for _, r := range changes {
		if seen[r.op.Role] {
			return offer.Refuse(offer.ReasonInvalidField, "quotas: role "+short(r.op.Role)+" is named twice")
		}
		seen[r.op.Role] = true
		if bad := c.checkRoleChange(r); bad != nil {
			return bad
		}
	}
	return nil
}

// checkQuotas judges each quota with the others in place, so that their order does not matter.
// The allocator does not run before the former quotas are back.
func (c *Core) checkQuotas(m *message.Operate) *offer.Refusal {
	defer func() {
		for _, q := range m.Quotas {
			was := c.role(q.Role)
			c.apply(allocator.RoleSet{Role: q.Role, Weight: was.Weight, Guarantee: was.Guarantee, Limit: was.Limit, Force: true})
		}
	}()
	for _, q := range m.Quotas {
		set := allocator.RoleSet{Role: q.Role, Weight: c.role(q.Role).Weight, Guarantee: q.Guarantee, Limit: q.Limit, Force: true}
		if err := c.cfg.Allocator.Validate(set); err != nil {
			return offer.Refuse(offer.ReasonInvalidField, err.Error())
		}
		c.apply(set)
	}
	for _, q := range m.Quotas {
		if bad := c.checkQuota(&message.Operate{Role: q.Role, Guarantee: q.Guarantee, Limit: q.Limit, Force: m.Force}); bad != nil {
			return bad
		}
	}
	return nil
}

func (ch *quotasChange) committed(c *Core, results []registry.Result) {
	var bad *offer.Refusal
	for i, r := range ch.roles {
		r.committed(c, results[i:i+1])
		if bad == nil {
			bad = results[i].Err
		}
	}
	c.answer(ch.to, bad)
}
