package message

import (
	"slices"
	"strings"
)

// EveryRole in a RoleSet stands for all roles, as in an access policy.
const EveryRole = "**"

// A RoleSet lists roles, each with the roles below it.
type RoleSet []string

// Contains reports whether a role is in the set.
func (s RoleSet) Contains(role string) bool {
	return slices.ContainsFunc(s, func(listed string) bool {
		rest, below := strings.CutPrefix(role, listed)
		return listed == EveryRole || below && (rest == "" || rest[0] == '/')
	})
}
