package mesosjson

import (
	"strconv"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Amounts are resources without their details: scalars as numbers, the rest as text; cpus, mem, disk and gpus always.
func Amounts(rs resource.Resources) map[string]any {
	out := map[string]any{"cpus": resource.Scalar(0), "mem": resource.Scalar(0), "disk": resource.Scalar(0), "gpus": resource.Scalar(0)}
	for _, name := range rs.Names() {
		if r := rs.RangesOf(name); len(r) > 0 {
			out[name] = r.String()
		} else if s := rs.SetOf(name); len(s) > 0 {
			out[name] = s.String()
		} else {
			out[name] = rs.Scalar(name)
		}
	}
	return out
}

// Reserved are the amounts that are reserved, by role.
func Reserved(rs resource.Resources) map[string]map[string]any {
	out := map[string]map[string]any{}
	for role, r := range ReservedFull(rs) {
		out[role] = Amounts(r)
	}
	return out
}

// ReservedFull are the resources that are reserved, by role.
func ReservedFull(rs resource.Resources) map[string]resource.Resources {
	out := map[string]resource.Resources{}
	for _, r := range rs {
		if role := r.Role(); r.Reserved() && out[role] == nil {
			out[role] = rs.ReservedTo(role)
		}
	}
	return out
}

// Attributes are those of a slave by name: scalars as numbers, the rest as text. Constraints read
// the first value of a repeated name, so the later ones are listed as NAME/2, NAME/3 and so on.
func Attributes(list []offer.Attribute) map[string]any {
	out := map[string]any{}
	seen := map[string]int{}
	for _, a := range list {
		seen[a.Name]++
		if n := seen[a.Name]; n > 1 {
			a.Name += "/" + strconv.Itoa(n)
		}

		switch {
		case a.Scalar != nil:
			out[a.Name] = *a.Scalar
		case len(a.Ranges) > 0:
			out[a.Name] = a.Ranges.String()
		default:
			out[a.Name] = a.Text
		}
	}
	return out
}
