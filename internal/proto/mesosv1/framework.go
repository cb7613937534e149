package mesosv1

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var capabilities = map[FrameworkInfo_Capability_Type]offer.Capabilities{
	FrameworkInfo_Capability_REVOCABLE_RESOURCES:    offer.RevocableResources,
	FrameworkInfo_Capability_TASK_KILLING_STATE:     offer.KillingState,
	FrameworkInfo_Capability_GPU_RESOURCES:          offer.GPUResources,
	FrameworkInfo_Capability_SHARED_RESOURCES:       offer.SharedResources,
	FrameworkInfo_Capability_PARTITION_AWARE:        offer.PartitionAware,
	FrameworkInfo_Capability_RESERVATION_REFINEMENT: offer.ReservationRefinement,
	FrameworkInfo_Capability_REGION_AWARE:           offer.RegionAware,
}

// Capabilities are Mesos' names of what a framework understands, as far as Mesos has them. All here may have several roles.
func Capabilities(c offer.Capabilities) []string {
	out := []string{FrameworkInfo_Capability_MULTI_ROLE.String()}
	for kind, has := range capabilities {
		if c.Has(has) {
			out = append(out, kind.String())
		}
	}
	slices.Sort(out)
	return out
}

// readFramework takes a description with what belongs to it: the roles that want no offers yet, and the constraints. A framework with MULTI_ROLE and no
// role is one of "*" that wants no offers.
func readFramework(f *FrameworkInfo, suppressed []string, constraints *OfferConstraints) (offer.Framework, []string, error) {
	out := offer.Framework{ID: offer.FrameworkID(f.GetId().GetValue()), Name: f.GetName(), User: f.GetUser(), Principal: f.GetPrincipal(), Hostname: f.GetHostname(),
		WebURL: f.GetWebuiUrl(), Labels: readLabels(f.GetLabels()), NoCheckpoint: !f.GetCheckpoint(), Roles: []string{f.GetRole()}}
	multiRole := false
	for _, c := range f.GetCapabilities() {
		out.Capabilities |= capabilities[c.GetType()]
		multiRole = multiRole || c.GetType() == FrameworkInfo_Capability_MULTI_ROLE
	}
	switch {
	case multiRole && f.Role != nil:
		return out, nil, fmt.Errorf("framework_info.role %.60q: is set together with MULTI_ROLE (allowed: roles)", f.GetRole())
	case multiRole:
		out.Roles = f.GetRoles()
	case len(f.GetRoles()) > 0 && !slices.Equal(f.GetRoles(), out.Roles):
		return out, nil, fmt.Errorf("framework_info.roles[0] %.60q: is set without the capability MULTI_ROLE (allowed: role)", f.GetRoles()[0])
	}
	if len(out.Roles) == 0 {
		out.Roles, suppressed = []string{resource.AnyRole}, []string{resource.AnyRole}
	}
	var err error
	if out.FailoverTimeout, err = seconds("framework_info.failover_timeout", f.GetFailoverTimeout()); err != nil {
		return out, nil, err
	}
	for role, filter := range f.GetOfferFilters() {
		for i, q := range filter.GetMinAllocatableResources().GetQuantities() {
			least, err := readQuantities(q.GetQuantities())
			if err != nil {
				return out, nil, fmt.Errorf("framework_info.offer_filters[%.60q].min_allocatable_resources.quantities[%d]: %w", role, i, err)
			}
			if out.MinAllocatable == nil {
				out.MinAllocatable = map[string][]resource.Quantities{}
			}
			out.MinAllocatable[role] = append(out.MinAllocatable[role], least)
		}
	}
	if out.Constraints, err = readConstraints(constraints); err != nil {
		return out, nil, err
	}
	if bad := offercheck.ValidateFramework(&out); bad != nil {
		return out, nil, fmt.Errorf("framework_info: %s", bad.Message)
	}
	for _, r := range suppressed {
		if !slices.Contains(out.Roles, r) {
			return out, nil, fmt.Errorf("suppressed_roles %.60q: is not one of the framework's roles (allowed: %.255q)", r, out.Roles)
		}
	}
	return out, suppressed, nil
}

var pseudoattributes = map[AttributeConstraint_Selector_PseudoattributeType]offer.ConstraintSubject{
	AttributeConstraint_Selector_HOSTNAME: offer.OfHostname,
	AttributeConstraint_Selector_REGION:   offer.OfRegion,
	AttributeConstraint_Selector_ZONE:     offer.OfZone,
}

func readConstraints(c *OfferConstraints) (map[string][]offer.ConstraintGroup, error) {
	var out map[string][]offer.ConstraintGroup
	for role, groups := range c.GetRoleConstraints() {
		for i, g := range groups.GetGroups() {
			var group offer.ConstraintGroup
			for j, a := range g.GetAttributeConstraints() {
				x, err := readConstraint(a)
				if err != nil {
					return nil, fmt.Errorf("offer_constraints[%.60q].groups[%d].attribute_constraints[%d].%w", role, i, j, err)
				}
				group = append(group, x)
			}
			if out == nil {
				out = map[string][]offer.ConstraintGroup{}
			}
			out[role] = append(out[role], group)
		}
	}
	return out, nil
}

func readConstraint(a *AttributeConstraint) (x offer.Constraint, err error) {
	switch s := a.GetSelector().GetSelector().(type) {
	case *AttributeConstraint_Selector_AttributeName:
		x.Attribute = s.AttributeName
	case *AttributeConstraint_Selector_PseudoattributeType_:
		x.Of = pseudoattributes[s.PseudoattributeType]
	}
	if x.Of == offer.OfAttribute && x.Attribute == "" {
		return x, fmt.Errorf("selector: names nothing (allowed: attribute_name, or pseudoattribute_type HOSTNAME, REGION or ZONE)")
	}
	switch p := a.GetPredicate().GetPredicate().(type) {
	case *AttributeConstraint_Predicate_Exists_:
		x.Op = offer.Exists
	case *AttributeConstraint_Predicate_NotExists_:
		x.Op = offer.NotExists
	case *AttributeConstraint_Predicate_TextEquals_:
		x.Op, x.Value = offer.Equals, p.TextEquals.GetValue()
	case *AttributeConstraint_Predicate_TextNotEquals_:
		x.Op, x.Value = offer.NotEquals, p.TextNotEquals.GetValue()
	case *AttributeConstraint_Predicate_TextMatches_:
		x.Op, x.Value = offer.Matches, p.TextMatches.GetRegex()
	case *AttributeConstraint_Predicate_TextNotMatches_:
		x.Op, x.Value = offer.NotMatches, p.TextNotMatches.GetRegex()
	default:
		return x, fmt.Errorf("predicate: is missing or unknown")
	}
	return x, nil
}

// longest is what a time is cut to: a client that means for ever writes some large number.
const longest = 100 * 365 * 24 * time.Hour

// seconds reads a time that may not be negative.
func seconds(field string, s float64) (time.Duration, error) {
	switch {
	case math.IsNaN(s) || s < 0:
		return 0, fmt.Errorf("%s %v: is not a time (allowed: 0 seconds or more)", field, s)
	case s >= longest.Seconds():
		return longest, nil
	}
	return time.Duration(s * float64(time.Second)), nil
}

// filter reads Filters: what is not a number of seconds counts as the default, and 0 sets none.
func filter(f *Filters) offer.Filter {
	s := f.GetRefuseSeconds()
	switch {
	case s == 0:
		return offer.Filter{Refuse: offer.NoFilter}
	case math.IsNaN(s) || s < 0:
		return offer.Filter{}
	case s >= offer.MaxRefuse.Seconds():
		return offer.Filter{Refuse: offer.MaxRefuse}
	}
	return offer.Filter{Refuse: max(time.Duration(s*float64(time.Second)), 1)}
}
