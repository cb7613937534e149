package offercheck

import (
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/base/textcheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// SizeOfDemand estimates a demand, see SizeOfTask. A pattern counts as what it takes compiled.
func SizeOfDemand(d *offer.Demand) int {
	n := 96 + len(d.ID) + len(d.Role) + len(d.Service)
	for _, t := range d.Colocate {
		n += 24 + len(t.Attribute)
	}
	for i := range d.Units {
		u := &d.Units[i]
		n += 64 + len(u.Slave) + len(u.Function) + len(u.Needs.User) + len(u.Needs.Runner) + SizeOfResources(u.Resources)
		for _, id := range u.Avoid {
			n += 16 + len(id)
		}
		for _, r := range u.Roles {
			n += 16 + len(r)
		}
		n += sizeOfConstraints(u.Constraints) + sizeOfConstraints(u.Preferences)
		for _, s := range u.Spread {
			n += 48 + len(s.Attribute)
			for _, t := range s.Taken {
				n += 16 + len(t.Value)
			}
		}
	}
	return n
}

func sizeOfConstraints(list []offer.Constraint) (n int) {
	for _, c := range list {
		n += 40 + len(c.Attribute) + len(c.Value) + sizeOfPattern(c)
	}
	return n
}

func sizeOfPattern(c offer.Constraint) int {
	const perInstruction = 64
	if c.Op != offer.Matches && c.Op != offer.NotMatches || len(c.Value) > offer.MaxConstraintBytes {
		return 0
	}
	tree, err := syntax.Parse(c.Value, syntax.Perl)
	if err != nil {
		return 0
	}
	return perInstruction * min(textcheck.PatternSize(tree), offer.MaxPatternSize)
}

// ValidateDemand checks a demand as a master does, except for whether the framework has the role.
// The refusal names the field.
func ValidateDemand(d *offer.Demand) *offer.Refusal {
	if err := offer.ValidateID("ID", string(d.ID)); err != nil {
		return offer.Refuse(offer.ReasonInvalidField, err.Error())
	}
	if d.Role != "" {
		if err := resource.ValidateRole(d.Role); err != nil {
			return offer.Refuse(offer.ReasonInvalidField, "Role: "+err.Error())
		}
	}
	switch {
	case len(d.Units) == 0:
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("Units: is empty (allowed: 1 to %d entries)", offer.MaxUnits))
	case len(d.Units) > offer.MaxUnits:
		return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("Units: has %d entries (allowed: 1 to %d)", len(d.Units), offer.MaxUnits))
	case d.Priority < -offer.MaxPriority || d.Priority > offer.MaxPriority:
		return outOfRange("Priority", d.Priority, -offer.MaxPriority, offer.MaxPriority)
	case d.MaxDuration < 0 || d.MaxDuration > offer.MaxDemandTime:
		return outOfRange("MaxDuration", d.MaxDuration, 0, offer.MaxDemandTime)
	case d.Age < 0 || d.Age > offer.MaxDemandTime:
		return outOfRange("Age", d.Age, 0, offer.MaxDemandTime)
	case d.Placement > offer.PlaceSpread:
		return outOfRange("Placement", d.Placement, offer.PlacePack, offer.PlaceSpread)
	case d.KillGrace > offer.MaxDemandTime:
		return outOfRange("KillGrace", d.KillGrace, -1, offer.MaxDemandTime)
	case len(d.Colocate) > offer.MaxSpreads:
		return outOfRange("Colocate: length", len(d.Colocate), 0, offer.MaxSpreads)
	case len(d.Colocate) > 0 && !d.Gang:
		return offer.Refuse(offer.ReasonInvalidField, "Colocate: is set without Gang (allowed: for a gang only)")
	}
	if err := (offer.Budget{Name: d.Service}).Validate(); d.Service != "" && err != nil {
		return offer.Refuse(offer.ReasonInvalidField, "Service: "+err.Error())
	}
	for i, t := range d.Colocate {
		if err := (offer.Constraint{Of: t.Of, Attribute: t.Attribute, Op: offer.Exists}).Validate(); err != nil {
			return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("Colocate[%d]: %v", i, err))
		}
	}
	if n := SizeOfDemand(d); n > offer.MaxDemandBytes {
		return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("Units: the demand has %d bytes (allowed: at most %d)", n, offer.MaxDemandBytes))
	}
	for i := range d.Units {
		if bad := validateUnit(&d.Units[i]); bad != nil {
			return offer.Refuse(bad.Reason, fmt.Sprintf("Units[%d].%s", i, bad.Message))
		}
	}
	most := offer.MaxUnitCount
	if d.Gang {
		most = offer.MaxGangCount
	}
	if n := d.Count(); n < 1 || n > most {
		return outOfRange("Units: total Count", n, 1, most)
	}
	return validateBorrow(d)
}

func outOfRange[T any](field string, value, lowest, highest T) *offer.Refusal {
	return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("%s %v: is out of range (allowed: %v to %v)", field, value, lowest, highest))
}

func validateUnit(u *offer.Unit) *offer.Refusal {
	field := func(name string, err error) *offer.Refusal {
		return offer.Refuse(offer.ReasonInvalidField, name+": "+err.Error())
	}
	switch {
	case u.Count < 0 || u.Count > offer.MaxUnitCount:
		return outOfRange("Count", u.Count, 0, offer.MaxUnitCount)
	case u.Ports < 0 || u.Ports > offer.MaxUnitPorts:
		return outOfRange("Ports", u.Ports, 0, offer.MaxUnitPorts)
	case len(u.Resources) == 0 && u.Ports == 0:
		return offer.Refuse(offer.ReasonInvalidField, "Resources: is empty (allowed: at least one resource or port)")
	case len(u.Roles) > offer.MaxUnitRoles:
		return outOfRange("Roles: length", len(u.Roles), 0, offer.MaxUnitRoles)
	case len(u.Constraints) > offer.MaxConstraints:
		return outOfRange("Constraints: length", len(u.Constraints), 0, offer.MaxConstraints)
	case len(u.Spread) > offer.MaxSpreads:
		return outOfRange("Spread: length", len(u.Spread), 0, offer.MaxSpreads)
	case len(u.Avoid) > offer.MaxAvoided:
		return outOfRange("Avoid: length", len(u.Avoid), 0, offer.MaxAvoided)
	case len(u.Preferences) > offer.MaxPreferences:
		return outOfRange("Preferences: length", len(u.Preferences), 0, offer.MaxPreferences)
	}
	if err := u.Resources.Validate(resource.Limits{}); err != nil {
		return field("Resources", err)
	}
	for _, r := range u.Roles {
		if err := resource.ValidateRole(r); err != nil {
			return field("Roles", err)
		}
	}
	if u.Slave != "" {
		if err := offer.ValidateID("Slave", string(u.Slave)); err != nil {
			return offer.Refuse(offer.ReasonInvalidField, err.Error())
		}
	}
	for i := range u.Constraints {
		if err := u.Constraints[i].Validate(); err != nil {
			return field(fmt.Sprintf("Constraints[%d]", i), err)
		}
	}
	if len(u.Constraints) > 0 { // their patterns together
		if err := offer.ConstraintGroup(u.Constraints).Validate(); err != nil {
			return field("Constraints", err)
		}
	}
	for i := range u.Preferences {
		if err := u.Preferences[i].Validate(); err != nil {
			return field(fmt.Sprintf("Preferences[%d]", i), err)
		}
	}
	for i, s := range u.Spread {
		if err := (offer.Constraint{Of: s.Of, Attribute: s.Attribute, Op: offer.Exists}).Validate(); err != nil {
			return field(fmt.Sprintf("Spread[%d]", i), err)
		}
		if s.Max < 0 || s.Max > offer.MaxUnitCount {
			return outOfRange(fmt.Sprintf("Spread[%d].Max", i), s.Max, 0, offer.MaxUnitCount)
		}
		for j, t := range s.Taken {
			if t.Count < 0 || t.Count > offer.MaxUnitCount {
				return outOfRange(fmt.Sprintf("Spread[%d].Taken[%d].Count", i, j), t.Count, 0, offer.MaxUnitCount)
			}
		}
	}
	return nil
}

// ValidateScheduling checks a task's Priority, Gang and Budget.
func ValidateScheduling(t *offer.Task) error {
	if t.Priority < -offer.MaxPriority || t.Priority > offer.MaxPriority {
		return fielderr.Value("priority", "%d: is out of range (allowed: %d to %d)", t.Priority, -offer.MaxPriority, offer.MaxPriority)
	}
	if bad := ValidateText("", t.Gang, offer.MaxText); bad != nil {
		return fielderr.Value("gang", "%s", strings.TrimSpace(bad.Message))
	}
	return t.Budget.Validate()
}

// canBorrow reports whether a unit asks for cpus, mem, and at most disk beside them, all unreserved.
func canBorrow(u *offer.Unit) bool {
	other := func(e resource.Resource) bool {
		common := e.Name == resource.CPUs || e.Name == resource.Mem || e.Name == resource.Disk
		return !common || e.Reserved() || e.Revocable
	}
	hasBoth := u.Resources.CPUs() > 0 && u.Resources.Mem() > 0
	return hasBoth && u.Ports == 0 && !slices.ContainsFunc(u.Resources, other)
}

func validateBorrow(d *offer.Demand) *offer.Refusal {
	switch {
	case !d.Borrow:
	case d.Gang || d.Endless || d.Reserves:
		return offer.Refuse(offer.ReasonInvalidField, "Borrow: is set together with Gang, Endless or Reserves (allowed: for tasks that can be evicted one by one)")
	case slices.ContainsFunc(d.Units, func(u offer.Unit) bool { return !canBorrow(&u) }):
		return offer.Refuse(offer.ReasonInvalidField, "Borrow: is set for a unit with other resources (allowed: unreserved cpus and mem, and optionally disk)")
	}
	return nil
}
