package mastercore

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// timeLimitsKind is the kind of the registry items that hold a role's time limits, as JSON.
const timeLimitsKind = "time-limits"

// timeLimits has the limits that were set, by role.
type timeLimits = ordered.Map[string, offer.TimeLimits]

type timeLimitsRecord struct {
	Role string `json:"role"`
	offer.TimeLimits
}

// roleKey is a role's part of an item key. A name that might not fit ends in a hash.
func roleKey(role string) string {
	const most = 200
	if len(role) <= most {
		return role
	}
	return fmt.Sprintf("%s %x", role[:most/2], sha256.Sum256([]byte(role)))
}

func (c *Core) loadTimeLimits(items *registry.Items) {
	for it := range items.OfKind(timeLimitsKind) {
		var r timeLimitsRecord
		if json.Unmarshal(it.Value, &r) == nil {
			c.planner.times.Set(r.Role, r.TimeLimits)
		}
	}
}

// timeLimits returns the limits in force for a role: the nearest default and the lowest maximum,
// from the role upwards. It also returns the role that has that maximum.
func (c *Core) timeLimits(role string) (l offer.TimeLimits, maxSetBy string) {
	if c.planner.times.Len() == 0 {
		return l, ""
	}
	for _, name := range append([]string{role}, resource.RoleAncestors(role)...) {
		set, _ := c.planner.times.Get(name)
		if l.Default == 0 {
			l.Default = set.Default
		}
		if set.Max > 0 && (l.Max == 0 || set.Max < l.Max) {
			l.Max, maxSetBy = set.Max, name
		}
	}
	return l, maxSetBy
}

func (c *Core) overTimeLimit(role string, t *offer.Task) bool {
	limits, _ := c.timeLimits(role)
	return limits.Max > 0 && t.MaxCompletion > limits.Max
}

// withRoleTimeLimits returns an accept's operations with the role's default limit on the tasks that
// have none. A service gets the maximum instead, because any tenant may call its task one.
func (c *Core) withRoleTimeLimits(role string, ops []offer.Operation) []offer.Operation {
	limits, _ := c.timeLimits(role)
	if limits == (offer.TimeLimits{}) {
		return ops
	}
	return withTasks(ops, func(t *offer.Task) {
		switch {
		case t.MaxCompletion != 0:
		case t.Endless:
			t.MaxCompletion = limits.Max
		default:
			t.MaxCompletion = limits.ForUnlimited()
		}
	})
}

// withTasks returns a copy of operations with a change applied to each task.
func withTasks(ops []offer.Operation, change func(*offer.Task)) []offer.Operation {
	ops = slices.Clone(ops)
	for i := range ops {
		ops[i].Tasks = slices.Clone(ops[i].Tasks)
		for j := range ops[i].Tasks {
			change(&ops[i].Tasks[j])
		}
	}
	return ops
}

// timeLimitsChange is an operator's change of a role's time limits that waits for the registry.
type timeLimitsChange struct {
	record timeLimitsRecord
	to     answerTo
}

func (c *Core) operateTimeLimits(m *message.Operate, to answerTo) {
	if bad := c.checkTimeLimits(m.Role, m.Times); bad != nil {
		c.answer(to, bad)
		return
	}
	ch := &timeLimitsChange{timeLimitsRecord{m.Role, m.Times}, to}
	item := registry.ItemChange{Kind: timeLimitsKind, Key: roleKey(m.Role), Version: registry.AnyVersion}
	if m.Times != (offer.TimeLimits{}) {
		item.Value, _ = json.Marshal(ch.record) // of strings and numbers
	}
	c.changing[m.Role] = true
	c.propose(ch, &registry.ChangeItems{Changes: []registry.ItemChange{item}})
}

func (c *Core) checkTimeLimits(role string, l offer.TimeLimits) *offer.Refusal {
	invalid := func(format string, args ...any) *offer.Refusal {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf(format, args...))
	}
	inRange := func(d time.Duration) bool { return d == 0 || d >= time.Second && d <= offer.MaxDemandTime }
	_, known := c.planner.times.Get(role)
	switch err := resource.ValidateRole(role); {
	case err != nil:
		return invalid("role: %v", err)
	case !inRange(l.Default):
		return invalid("default time limit %v: is out of range (allowed: 1s to %v, or none)", l.Default, offer.MaxDemandTime)
	case !inRange(l.Max):
		return invalid("maximum time limit %v: is out of range (allowed: 1s to %v, or none)", l.Max, offer.MaxDemandTime)
	case l.Max > 0 && l.Default > l.Max:
		return invalid("default time limit %v: is over the maximum (allowed: at most %v)", l.Default, l.Max)
	case c.changing[role]:
		return offer.Refuse(offer.ReasonLimitReached, "another change of role "+short(role)+" is in flight")
	case !known && c.planner.times.Len() >= registry.MaxRoles:
		return offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("role %s: too many roles have time limits (allowed: at most %d)", short(role), registry.MaxRoles))
	}
	return nil
}

func (ch *timeLimitsChange) committed(c *Core, results []registry.Result) {
	delete(c.changing, ch.record.Role)
	switch {
	case results[0].Err != nil:
	case ch.record.TimeLimits == offer.TimeLimits{}:
		c.planner.times.Delete(ch.record.Role)
	default:
		c.planner.times.Set(ch.record.Role, ch.record.TimeLimits)
	}
	c.answer(ch.to, results[0].Err)
}

// TimeLimits yields the roles for which time limits were set, in the order of their names.
func (v *viewData) TimeLimits(yield func(string, offer.TimeLimits) bool) { v.times.Scan(yield) }
