package cmdutil

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// A timeLimit is in force for a role, and was set for the role From.
type timeLimit struct {
	Limit string `json:"limit"`
	From  string `json:"from"`

	Duration time.Duration `json:"-"`
}

func (l timeLimit) TextFor(role string) string {
	if l.From == "" || l.From == role {
		return cmp.Or(l.Limit, "none")
	}
	return l.Limit + " (from " + l.From + ")"
}

type TimeLimits struct {
	Default timeLimit `json:"default_time_in_force,omitzero"`
	Max     timeLimit `json:"max_time_in_force,omitzero"`
}

// TimeLimitsOf returns the nearest default and the lowest maximum from a role upwards, as the
// master applies them.
func TimeLimitsOf(roles []client.Role, name string) (l TimeLimits) {
	for _, name := range append([]string{name}, resource.RoleAncestors(name)...) {
		i := slices.IndexFunc(roles, func(r client.Role) bool { return r.Name == name })
		if i < 0 {
			continue
		}
		if d, err := time.ParseDuration(roles[i].DefaultTime); err == nil && l.Default.Duration == 0 {
			l.Default = timeLimit{roles[i].DefaultTime, name, d}
		}
		if d, err := time.ParseDuration(roles[i].MaxTime); err == nil && (l.Max.Duration == 0 || d < l.Max.Duration) {
			l.Max = timeLimit{roles[i].MaxTime, name, d}
		}
	}
	if l.Max.Duration > 0 && l.Max.Duration < l.Default.Duration {
		l.Default = l.Max
	}
	return l
}

// UsedBelow sums what a role and the roles below it use, which is what its quota applies to.
func UsedBelow(roles []client.Role, top string) client.Amounts {
	sum := client.Amounts{}
	for _, r := range roles {
		for name := range r.Allocated {
			if r.Name == top || resource.IsDescendant(r.Name, top) {
				sum[name] = math.Round(1000*(sum.Scalar(name)+r.Allocated.Scalar(name))) / 1000
			}
		}
	}
	return sum
}

// A Whoami is the answer of the route of that name.
type Whoami struct {
	access.Principal
	DefaultRole string   `json:"default_role"`
	DefaultUser string   `json:"default_user"`
	Roles       []string `json:"roles"` // of a tenant; nil for other callers
}
