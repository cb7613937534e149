package framework

import (
	"slices"
	"strconv"

	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer/resource"
)

// JoinRoles gives the framework further roles besides those of its Config, in place of those of an
// earlier call. Where the access policy denies one of them, the framework goes without it until the
// policy changes, and is not refused. Like UpdateFramework, the call replaces the suppressed roles;
// the rest of the description is that of the Config.
func (s *Session) JoinRoles(roles, suppressed []string) error {
	f := s.cfg.framework()
	if len(f.Roles) == 0 {
		f.Roles = []string{resource.AnyRole}
	}
	if !slices.ContainsFunc(f.Labels, func(l resource.Label) bool { return l.Key == message.RequiredRolesLabel }) {
		f.Labels = append(plain.Clone(f.Labels), resource.Label{Key: message.RequiredRolesLabel, Value: strconv.Itoa(len(f.Roles))})
	}
	f.Roles = plain.Clone(f.Roles)
	listed := make(map[string]bool, len(f.Roles)+len(roles))
	for _, role := range f.Roles {
		listed[role] = true
	}
	for _, role := range roles {
		if !listed[role] {
			listed[role] = true
			f.Roles = append(f.Roles, role)
		}
	}
	if bad := offercheck.ValidateRoles(f.Roles); bad != nil {
		return s.invalid(bad)
	}
	return s.call(&message.UpdateFramework{Framework: f, Suppressed: plain.Clone(suppressed)})
}
