package marathon

import "github.com/meros-project/meros/framework"

var TenantOf = tenantOf

// FrameworkConfig returns what Run would subscribe with.
func (m *Marathon) FrameworkConfig() framework.Config { return m.cfg.Framework }

// RefuseSlaves acts as if the master had refused to list the slaves.
func (m *Marathon) RefuseSlaves(err error) { m.leading().handleSlaves(nil, err) }
