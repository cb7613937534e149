package offercheck

import (
	"fmt"

	"github.com/meros-project/meros/internal/base/textcheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Limits on the descriptions of frameworks and slaves. All masters must agree on them, so changing
// one needs a new feature level.
const (
	maxListed = 1024 // roles, labels and roles with a smallest offer
	maxKinds  = 64   // of resources in one list of quantities
)

func invalid(field, value, want string) *offer.Refusal {
	return offer.Refuse(offer.ReasonInvalidField, textcheck.Invalid(field, value, want))
}

// ValidateText checks human-readable text of at most limit bytes. The error names field.
func ValidateText(field, value string, limit int) *offer.Refusal {
	if why := textcheck.Readable(field, value, limit); why != "" {
		return offer.Refuse(offer.ReasonInvalidField, why)
	}
	return nil
}

// ValidateFramework checks a framework's description as a master does at subscription.
func ValidateFramework(f *offer.Framework) *offer.Refusal {
	size := 0
	for _, t := range [...]struct {
		name, value string
		limit       int
	}{{"Name", f.Name, offer.MaxText}, {"User", f.User, offer.MaxID}, {"Principal", f.Principal, offer.MaxText}, {"Hostname", f.Hostname, offer.MaxID},
		{"WebURL", f.WebURL, offer.MaxText}} {
		if bad := ValidateText(t.name, t.value, t.limit); bad != nil {
			return bad
		}
		size += len(t.value)
	}
	if f.FailoverTimeout < 0 {
		return invalid("FailoverTimeout", f.FailoverTimeout.String(), "must not be negative")
	}
	for _, l := range [...]struct {
		name string
		n    int
	}{{"Roles", len(f.Roles)}, {"Labels", len(f.Labels)}, {"MinAllocatable", len(f.MinAllocatable)}} {
		if l.n > maxListed {
			return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("%s: has %d entries (allowed: at most %d)", l.name, l.n, maxListed))
		}
	}
	if bad := ValidateRoles(f.Roles); bad != nil {
		return bad
	}
	for _, r := range f.Roles {
		size += len(r)
	}
	for i, l := range f.Labels {
		if len(l.Key) > offer.MaxText || len(l.Value) > offer.MaxText {
			return invalid(fmt.Sprintf("Labels[%d]", i), l.Key, fmt.Sprintf("key and value have %d and %d bytes (allowed: at most %d each)", len(l.Key), len(l.Value), offer.MaxText))
		}
		size += len(l.Key) + len(l.Value)
	}
	extra, bad := minAllocatableSize(f)
	if bad != nil {
		return bad
	}
	if err := ValidateConstraints(f.Constraints, f.Roles); err != nil {
		return offer.Refuse(offer.ReasonInvalidField, "Constraints: "+err.Error())
	}
	for _, r := range f.Roles {
		for _, g := range f.Constraints[r] {
			for i := range g {
				size += 8 + len(g[i].Attribute) + len(g[i].Value)
			}
		}
	}
	if size+extra > offer.MaxDescription {
		return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("Labels: the framework's description has %d bytes in total (allowed: at most %d)", size+extra, offer.MaxDescription))
	}
	return nil
}

// minAllocatableSize looks up the framework's own roles in order, so that no map order is involved; other roles may not be named.
func minAllocatableSize(f *offer.Framework) (size int, bad *offer.Refusal) {
	known := 0
	for _, role := range f.Roles {
		sets, ok := f.MinAllocatable[role]
		if !ok {
			continue
		}
		known++
		for _, q := range sets {
			if bad := ValidateQuantities("MinAllocatable of "+role, q); bad != nil {
				return 0, bad
			}
			size += 16 * len(q)
		}
	}
	if known != len(f.MinAllocatable) {
		return 0, offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("MinAllocatable: names a role that is not among the framework's (allowed: %.255q)", f.Roles))
	}
	return size, nil
}

// ValidateRoles checks the names of roles and that none is listed twice.
func ValidateRoles(roles []string) *offer.Refusal {
	seen := make(map[string]bool, len(roles))
	for _, r := range roles {
		if err := resource.ValidateRole(r); err != nil {
			return offer.Refuse(offer.ReasonInvalidField, err.Error())
		}
		if seen[r] {
			return invalid("role", r, "must not be listed twice")
		}
		seen[r] = true
	}
	return nil
}

// ValidateQuantities checks amounts, which may be 0. The error names field.
func ValidateQuantities(field string, q resource.Quantities) *offer.Refusal {
	if len(q) > maxKinds {
		return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("%s: %d kinds are more than the allowed %d", field, len(q), maxKinds))
	}
	for i := range q {
		if err := resource.ValidateName(q[i].Name); err != nil {
			return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("%s: %v", field, err))
		}
		if q[i].Amount < 0 || q[i].Amount > resource.MaxScalar {
			return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("%s: %s must be between 0 and %v", field, q[i].Name, resource.MaxScalar))
		}
		if i > 0 && q[i-1].Name >= q[i].Name {
			return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("%s: names must be sorted and distinct", field))
		}
	}
	return nil
}
