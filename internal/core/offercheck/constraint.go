package offercheck

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/offer"
)

// ValidateConstraints checks the constraints of each role, and that roles has it.
func ValidateConstraints(byRole map[string][]offer.ConstraintGroup, roles []string) error {
	known := 0
	for i, role := range roles {
		groups, ok := byRole[role]
		if !ok || slices.Contains(roles[:i], role) {
			continue
		}
		known++
		if _, err := offer.CompileConstraints(groups); err != nil {
			return fmt.Errorf("role %q: %w", role, err)
		}
	}
	if known == len(byRole) {
		return nil
	}
	first := ""
	for role := range byRole {
		if !slices.Contains(roles, role) && (first == "" || role < first) {
			first = role
		}
	}
	return fmt.Errorf("constraints: role %.64q is not among the framework's (allowed: %.255q)", first, roles)
}
