package mastercore

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// guaranteeSumProblem reports guarantees that exceed the cluster since a slave was marked gone.
// Otherwise they were forced, as for slaves that are yet to come. A pool shrinks and grows by itself.
func (v *viewData) guaranteeSumProblem(add func(offer.Problem)) {
	guaranteed := v.sumOfGuarantees()
	if guaranteed.Empty() {
		return
	}
	var total resource.Quantities
	var lastGone time.Time
	for _, s := range v.slaves.all() {
		switch {
		case s.state == slaveAbsent:
		case s.state != slaveGone: // one that may return has a problem of its own
			total = total.Add(s.info.Resources.Quantities())
		case !planner.InPool(&s.info) && s.since.After(lastGone):
			lastGone = s.since
		}
	}
	var excess []string
	for _, q := range guaranteed {
		if has := total.Get(q.Name); q.Amount > has {
			excess = append(excess, fmt.Sprintf("%s:%v of %v", q.Name, q.Amount, has))
		}
	}
	if lastGone.IsZero() || len(excess) == 0 {
		return
	}
	add(offer.Problem{Code: "guarantees-exceed-cluster", Severity: offer.SeverityWarning, Kind: "cluster", Since: lastGone,
		Message: fmt.Sprintf("guarantees more than its remaining slaves have: %.400s", strings.Join(excess, ", ")),
		Advice:  "Add slaves, or lower guarantees. meros roles lists them."})
}

// sumOfGuarantees leaves out those that are part of the guarantee of a role above.
func (v *viewData) sumOfGuarantees() (sum resource.Quantities) {
	for r := range v.Roles() {
		for _, q := range r.Guarantee {
			includes := func(role string) bool {
				above, found := v.records.Get(role)
				return found && above.Guarantee.Get(q.Name) > 0
			}
			if !slices.ContainsFunc(resource.RoleAncestors(r.Role), includes) {
				sum = sum.Add(resource.Quantities{q})
			}
		}
	}
	return sum
}
