package mastercore

import (
	"fmt"
	"strings"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// limitProblems reports the roles that hold more than their limits. Tasks on an unreachable slave do
// not count, so a role can replace them, and has both when the slave returns.
func (v *viewData) limitProblems(add func(offer.Problem)) {
	var consumed map[string]resource.Quantities // computed only if a role has a limit
	listed := 0
	for r := range v.Roles() {
		if len(r.Limit) == 0 {
			continue
		}
		if consumed == nil {
			consumed = v.consumedByRole()
		}

		var excess []string
		for _, limit := range r.Limit {
			if has := consumed[r.Role].Get(limit.Name); has > limit.Amount {
				excess = append(excess, fmt.Sprintf("%s:%v of %v", limit.Name, has, limit.Amount))
			}
		}
		if len(excess) == 0 || listed == offer.MaxProblems {
			continue
		}
		listed++
		add(offer.Problem{Code: "role-above-limit", Severity: offer.SeverityWarning, Kind: "role", Subject: r.Role,
			Message: fmt.Sprintf("holds more than its limit: %.400s", strings.Join(excess, ", ")),
			Advice:  "It gets no more until it is below the limit. Wait for its tasks to end, kill some, or raise the limit."})
	}
}

// consumedByRole returns what counts against each role's quota: the reservations of the role and of
// those below it, and the unreserved resources that they use.
func (v *viewData) consumedByRole() map[string]resource.Quantities {
	consumed := map[string]resource.Quantities{} // never ranged over
	consume := func(role string, r resource.Resource) {
		amount := resource.Resources{r}.Quantities()
		for _, name := range append(resource.RoleAncestors(role), role) {
			consumed[name] = consumed[name].Add(amount)
		}
	}
	for _, s := range v.slaves.all() {
		for _, r := range s.info.Resources {
			if r.Reserved() {
				consume(r.Role(), r)
			}
		}
		v.eachUse(s, func(_ uint32, role string, used resource.Resources) {
			for _, r := range used {
				if !r.Reserved() && !r.Revocable {
					consume(role, r)
				}
			}
		})
	}
	return consumed
}
