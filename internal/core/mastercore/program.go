package mastercore

import (
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func (s *slave) build() string {
	if s.program == nil {
		return ""
	}
	return s.program.Build
}

// supports reports whether the slave has announced all of the features.
func (s *slave) supports(f message.Features) bool {
	return s.program != nil && s.program.Features&f == f
}

// supportFor returns which of a framework's tasks the slave can run.
func (c *Core) supportFor(s *slave, f *offer.Framework) offer.Support {
	support := c.support(s)
	if support.Missing(offer.Needs{User: f.User}) != 0 {
		support.Lacks |= offer.AbilityFrameworkUser
	}
	return support
}

// boundedProgram returns p, or nil if it breaks the limits.
func boundedProgram(p *message.Program) *message.Program {
	const maxBuild, maxRunners = 32, offer.MaxRunners * (offer.MaxRunnerName + 10)
	if p == nil || len(p.Host.User) > offer.MaxID || len(p.Host.Runners) > maxRunners {
		return nil
	}
	if len(p.Build) > maxBuild || p.Build != "" && offer.ValidateID("build", p.Build) != nil ||
		len(p.Functions) > message.MaxFunctions || !slices.IsSorted(p.Functions) ||
		slices.ContainsFunc(p.Functions, func(name string) bool { return len(name) > message.MaxFunctionBytes }) {
		return nil
	}
	return p
}

// AllSlavesLack reports whether slaves are connected and none of them has the ability.
func (v *viewData) AllSlavesLack(a offer.Abilities) bool {
	connected := false
	for _, s := range v.slaves.all() {
		if s.state != slaveRegistered {
			continue
		}
		if s.program.Support().Lacks&a == 0 {
			return false
		}
		connected = true
	}
	return connected
}
