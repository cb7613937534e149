package marathon

import "github.com/meros-project/meros/framework"

var TenantOf = tenantOf

// FrameworkConfig returns what Run would subscribe with.
func (m *Marathon) FrameworkConfig() framework.Config { return m.cfg.Framework }
