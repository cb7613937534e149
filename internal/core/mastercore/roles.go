package mastercore

import (
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// checkQuota validates a quota with the allocator. Outstanding offers must not block a lower limit,
// so if only the limit fails, it rescinds the role's offers and checks again.
func (c *Core) checkQuota(m *message.Operate) *offer.Refusal {
	whole := allocator.RoleSet{Role: m.Role, Guarantee: m.Guarantee, Limit: m.Limit, Force: m.Force}
	form, guarantee := whole, whole
	form.Force, guarantee.Limit = true, nil
	err := c.cfg.Allocator.Validate(form)
	if err == nil {
		err = c.cfg.Allocator.Validate(guarantee)
	}
	if err == nil {
		if err = c.cfg.Allocator.Validate(whole); err != nil && c.rescindRole(m.Role) {
			err = c.cfg.Allocator.Validate(whole)
		}
	}
	if err != nil {
		return offer.Refuse(offer.ReasonInvalidField, err.Error())
	}
	return nil
}

// roleChange is an operator's change of a role that waits for the registry.
type roleChange struct {
	op *registry.SetRole
	to answerTo
}

func (r *roleChange) quota() bool { return r.op.Guarantee != nil || r.op.Limit != nil }

// someQuota stands in Core.changing for every role's quota: each is checked against the others.
const someQuota = ""

// operateRole proposes a change of a role. Only one may be in flight per role: if the first of two
// were retried, the leader could not tell which the registry applied last.
func (c *Core) operateRole(op *registry.SetRole, to answerTo) {
	r := &roleChange{op, to}
	if bad := c.checkRoleChange(r); bad != nil {
		c.answer(to, bad)
		return
	}
	c.beginRoleChange(r)
	c.propose(r, op)
}

func (c *Core) checkRoleChange(r *roleChange) *offer.Refusal {
	op, was := r.op, c.role(r.op.Role)
	_, bad := registry.ValidateRole(op, &was)
	switch {
	case bad != nil:
	case c.changing[op.Role]:
		bad = offer.Refuse(offer.ReasonLimitReached, "another change of role "+short(op.Role)+" is in flight")
	case r.quota() && c.changing[someQuota]:
		bad = offer.Refuse(offer.ReasonLimitReached, "another quota change is in flight")
	}
	return bad
}

// beginRoleChange locks the role of a change that checkRoleChange has allowed.
func (c *Core) beginRoleChange(r *roleChange) {
	op, was := r.op, c.role(r.op.Role)
	next, _ := registry.ValidateRole(op, &was)
	c.changing[op.Role] = true
	if r.quota() {
		c.changing[someQuota] = true
		c.apply(allocator.RoleSet{Role: op.Role, Weight: was.Weight, Guarantee: minQuantities(was.Guarantee, next.Guarantee, false),
			Limit: minQuantities(was.Limit, next.Limit, true), Force: true}) // until the commit, launches must satisfy both quotas
	}
}

// role returns a role's record, or the default record.
func (c *Core) role(name string) registry.RoleRecord {
	if r, ok := c.roles.Get(name); ok {
		return *r
	}
	return registry.RoleRecord{Role: name, Weight: registry.DefaultWeight}
}

// minQuantities returns the smaller amount of each kind. A kind that only one list has is included
// if either is set.
func minQuantities(a, b resource.Quantities, either bool) (out resource.Quantities) {
	for _, x := range a {
		i, both := slices.BinarySearchFunc(b, x.Name, func(q resource.Quantity, name string) int { return strings.Compare(q.Name, name) })
		if both {
			x.Amount = min(x.Amount, b[i].Amount)
		}
		if both || either {
			out = append(out, x)
		}
	}
	if either {
		for _, x := range b {
			if !slices.ContainsFunc(a, func(q resource.Quantity) bool { return q.Name == x.Name }) {
				out = append(out, x)
			}
		}
		slices.SortFunc(out, func(x, y resource.Quantity) int { return strings.Compare(x.Name, y.Name) })
	}
	return out
}

func (r *roleChange) committed(c *Core, results []registry.Result) {
	delete(c.changing, r.op.Role)
	was := c.role(r.op.Role)
	if r.quota() {
		delete(c.changing, someQuota)
	}
	if bad := results[0].Err; bad != nil {
		if r.quota() {
			c.setRole(was, true)
		}
		c.answer(r.to, bad)
		return
	}
	if next, bad := registry.ValidateRole(r.op, &was); bad == nil {
		c.setRole(next, r.quota())
		for _, raised := range next.Guarantee.Sub(was.Guarantee) {
			c.rescindForGuarantee(next.Role, raised.Name)
		}
	}
	c.answer(r.to, nil)
}

// rescindForGuarantee takes back other roles' plain offers of a resource until the guarantees fit in
// what is free. Otherwise those roles could launch into a guarantee that is older than their tasks.
func (c *Core) rescindForGuarantee(role, name string) {
	var candidates []*outstanding
	c.offers.Scan(func(_ uint64, o *outstanding) bool {
		isOthers := o.role != role && !resource.IsDescendant(o.role, role)
		hasResource := slices.ContainsFunc(o.resources, func(r resource.Resource) bool {
			return r.Name == name && !r.Reserved() && !r.Revocable
		})
		if o.grant == nil && isOthers && hasResource {
			candidates = append(candidates, o)
		}
		return true
	})

	for _, o := range candidates {
		// An allocator that does not plan cannot say what is lacking.
		if c.planner.alloc == nil || c.planner.alloc.Room(o.role, name).Deficit > 0 {
			c.rescind([]uint64{o.number}, offer.ReasonNone)
		}
	}
}

// setRole stores a role's new record and updates the allocator. A quota change rescinds the role's
// offers, so that accepting them cannot exceed the new limit (R8).
func (c *Core) setRole(r registry.RoleRecord, quota bool) {
	next := r
	if !r.Guarantee.Fits(c.role(r.Role).Guarantee) {
		c.planner.GuaranteeRaised()
	}
	if c.role(r.Role).Preempt != offer.PreemptNone {
		c.planner.preemptingRoles--
	}
	if r.Preempt != offer.PreemptNone {
		c.planner.preemptingRoles++
	}
	if next.Default() {
		c.roles.Delete(r.Role)
	} else {
		c.roles.Set(r.Role, &next)
	}
	if quota {
		c.rescindRole(r.Role)
	}
	c.apply(allocator.RoleSet{Role: r.Role, Weight: r.Weight, Guarantee: r.Guarantee, Limit: r.Limit, Force: true})
	if !quota || !c.quotaHeld {
		return
	}
	for n, f := range c.frameworks.all() {
		if f.state == frameworkLive {
			f = c.frameworks.mut(n)
			was := f.held
			c.holdQuotaRoles(f)
			if open := without(without(was, f.held), f.suppressed); len(open) > 0 { // their quota is gone, and the hold with it
				c.apply(allocator.Revived{Framework: f.info.ID, Roles: open})
			}
		}
	}
}
