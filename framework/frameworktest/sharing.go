package frameworktest

import (
	"cmp"
	"fmt"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// MaxSlaves is the largest number of slaves that Config.SlaveGroups may describe.
const MaxSlaves = 100_000

// A SlaveGroup is a number of equal slaves.
type SlaveGroup struct {
	// Count is the number of slaves. Defaults to 1.
	Count int
	// Resources of each slave. Defaults to Config.Resources.
	Resources resource.Resources
	// Attributes of each slave; see offer.ParseAttributes. Defaults to rack:r0, rack:r1 and
	// rack:r2, in turn.
	Attributes []offer.Attribute
}

// A Role is what an operator sets for a role.
type Role struct {
	// Name is required.
	Name string
	// Weight in fair sharing, such as resource.Units(2). Defaults to resource.Units(1).
	Weight resource.Scalar
	// Guarantee and Limit are the role's quota. They default to none.
	Guarantee, Limit resource.Quantities
	// Preempt is what the role may reclaim from other roles. Defaults to nothing.
	Preempt offer.PreemptMode
	// TimeLimits are the default and the maximum time limit of its tasks. They default to none.
	TimeLimits offer.TimeLimits
}

// machines lists the slaves of the groups one by one.
func (cfg Config) machines() ([]sim.Machine, error) {
	if len(cfg.SlaveGroups) > 0 && cfg.Slaves != 0 {
		return nil, fmt.Errorf("Config.Slaves is %d (allowed: 0 when SlaveGroups is set)", cfg.Slaves)
	}
	var machines []sim.Machine
	for i, g := range cfg.SlaveGroups {
		count := cmp.Or(g.Count, 1)
		if count < 0 || count > MaxSlaves-len(machines) {
			return nil, fmt.Errorf("Config.SlaveGroups[%d].Count is %d (allowed: not negative, and %d slaves in all)", i, g.Count, MaxSlaves)
		}
		if err := offer.ValidateAttributes(g.Attributes); err != nil {
			return nil, fmt.Errorf("Config.SlaveGroups[%d].Attributes: %w", i, err)
		}
		for range count {
			machines = append(machines, sim.Machine{Resources: g.Resources, Attributes: g.Attributes})
		}
	}
	return machines, nil
}

// SetRole replaces the quota, the weight and the preempt mode of a role, and lets time pass until
// a leader has stored them. Like master.Master.ForceQuota, it accepts a guarantee above what the
// cluster has and a limit below what the role uses. It fails the test if the leader refuses.
func (c *Cluster) SetRole(r Role) {
	c.t.Helper()
	for _, op := range []message.Operate{
		{Verb: message.VerbSetWeight, Role: r.Name, Weight: cmp.Or(r.Weight, resource.Units(1))},
		{Verb: message.VerbSetQuota, Role: r.Name, Guarantee: r.Guarantee, Limit: r.Limit, Force: true},
		{Verb: message.VerbSetPreempt, Role: r.Name, Preempt: r.Preempt},
		{Verb: message.VerbSetTimeLimits, Role: r.Name, Times: r.TimeLimits},
	} {
		if err := c.world.Operate(op); err != nil {
			c.fatal("set role %q: %v", r.Name, err)
		}
	}
	c.check()
}
