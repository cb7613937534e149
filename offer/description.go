package offer

import (
	"fmt"
	"unicode/utf8"

	"github.com/meros-project/meros/offer/resource"
)

// Limits on the descriptions of frameworks and slaves. All masters must agree on them, so changing
// one needs a new feature level.
const (
	// MaxText is the longest text in a description, in bytes, but for names, which have at most MaxID.
	MaxText = 4096
	// MaxDescription bounds a description, counted in bytes by its texts and resources.
	MaxDescription = 65536

	maxListed = 1024 // roles, labels and roles with a smallest offer
	maxKinds  = 64   // of resources in one list of quantities
)

func invalid(field, value, want string) *Refusal {
	const shown = 64
	if len(value) > shown {
		value = value[:shown] + "..."
	}
	return Refuse(ReasonInvalidField, fmt.Sprintf("%s %q: %s", field, value, want))
}

// ValidateText checks human-readable text of at most limit bytes. The error names field.
func ValidateText(field, value string, limit int) *Refusal {
	if len(value) > limit {
		return invalid(field, value, fmt.Sprintf("has %d bytes (allowed: at most %d)", len(value), limit))
	}
	if !utf8.ValidString(value) {
		return invalid(field, value, "must be valid UTF-8")
	}
	for i := 0; i < len(value); i++ {
		if value[i] < 0x20 || value[i] == 0x7f {
			return invalid(field, value, "must not hold control characters")
		}
	}
	return nil
}

// ValidateFramework checks a framework's description as a master does at subscription.
func ValidateFramework(f *Framework) *Refusal {
	size := 0
	for _, t := range [...]struct {
		name, value string
		limit       int
	}{{"Name", f.Name, MaxText}, {"User", f.User, MaxID}, {"Principal", f.Principal, MaxText}, {"Hostname", f.Hostname, MaxID},
		{"WebURL", f.WebURL, MaxText}} {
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
			return Refuse(ReasonTooLarge, fmt.Sprintf("%s: has %d entries (allowed: at most %d)", l.name, l.n, maxListed))
		}
	}
	if bad := ValidateRoles(f.Roles); bad != nil {
		return bad
	}
	for _, r := range f.Roles {
		size += len(r)
	}
	for i, l := range f.Labels {
		if len(l.Key) > MaxText || len(l.Value) > MaxText {
			return invalid(fmt.Sprintf("Labels[%d]", i), l.Key, fmt.Sprintf("key and value have %d and %d bytes (allowed: at most %d each)", len(l.Key), len(l.Value), MaxText))
		}
		size += len(l.Key) + len(l.Value)
	}
	extra, bad := minAllocatableSize(f)
	if bad != nil {
		return bad
	}
	if err := ValidateConstraints(f.Constraints, f.Roles); err != nil {
		return Refuse(ReasonInvalidField, "Constraints: "+err.Error())
	}
	for _, r := range f.Roles {
		for _, g := range f.Constraints[r] {
			for i := range g {
				size += 8 + len(g[i].Attribute) + len(g[i].Value)
			}
		}
	}
	if size+extra > MaxDescription {
		return Refuse(ReasonTooLarge, fmt.Sprintf("Labels: the framework's description has %d bytes in total (allowed: at most %d)", size+extra, MaxDescription))
	}
	return nil
}

// minAllocatableSize looks up the framework's own roles in order, so that no map order is involved; other roles may not be named.
func minAllocatableSize(f *Framework) (size int, bad *Refusal) {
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
		return 0, Refuse(ReasonInvalidField, fmt.Sprintf("MinAllocatable: names a role that is not among the framework's (allowed: %.255q)", f.Roles))
	}
	return size, nil
}

// ValidateRoles checks the names of roles and that none is listed twice.
func ValidateRoles(roles []string) *Refusal {
	seen := make(map[string]bool, len(roles))
	for _, r := range roles {
		if err := resource.ValidateRole(r); err != nil {
			return Refuse(ReasonInvalidField, err.Error())
		}
		if seen[r] {
			return invalid("role", r, "must not be listed twice")
		}
		seen[r] = true
	}
	return nil
}

// ValidateQuantities checks amounts, which may be 0. The error names field.
func ValidateQuantities(field string, q resource.Quantities) *Refusal {
	if len(q) > maxKinds {
		return Refuse(ReasonTooLarge, fmt.Sprintf("%s: %d kinds are more than the allowed %d", field, len(q), maxKinds))
	}
	for i := range q {
		if err := resource.ValidateName(q[i].Name); err != nil {
			return Refuse(ReasonInvalidField, fmt.Sprintf("%s: %v", field, err))
		}
		if q[i].Amount < 0 || q[i].Amount > resource.MaxScalar {
			return Refuse(ReasonInvalidField, fmt.Sprintf("%s: %s must be between 0 and %v", field, q[i].Name, resource.MaxScalar))
		}
		if i > 0 && q[i-1].Name >= q[i].Name {
			return Refuse(ReasonInvalidField, fmt.Sprintf("%s: names must be sorted and distinct", field))
		}
	}
	return nil
}
