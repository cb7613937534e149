package master

import (
	"slices"
	"sync"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// cpuCaps says whose tasks keep the cap of their request on slaves that lift it. Admission rules judge
// only the limits that a task names, so such a slave would otherwise let tenants past them.
type cpuCaps struct {
	mu      sync.Mutex
	table   *access.Table // from which the other fields were computed
	bounded bool          // some rule bounds cpus
	roles   message.RoleSet
}

// rolesOf returns the roles in which a framework's tasks keep the cap.
func (c *cpuCaps) rolesOf(m *Master, p *peer) message.RoleSet {
	stored := m.storedPolicy()
	if !stored.table.Enforced() {
		return nil
	}
	replicas := ""
	if m.replicas != nil {
		replicas = m.identity.Leaf().Subject.CommonName
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.table != stored.table {
		c.table, c.bounded, c.roles = stored.table, true, message.RoleSet{message.EveryRole}
		if policy, err := decodePolicy(stored.stored); err == nil {
			c.bounded = slices.ContainsFunc(policy.Admission, boundsCPUs)
			c.roles = submittedRoles(policy, stored.table, replicas)
		}
	}
	if !c.bounded {
		return nil
	}
	own := p.builtIn || replicas != "" && p.principal.Name == replicas
	if terms := termsIn(stored.table, p.principal); !own && terms.Capped() && !terms.IsService() {
		return message.RoleSet{message.EveryRole}
	}
	return c.roles
}

func boundsCPUs(a access.Admission) bool {
	_, named := a.Limits[resource.CPUs]
	return named || a.LimitRatio > 0
}
