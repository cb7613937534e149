package resource

import (
	"slices"
	"strings"
)

// ordered returns r in canonical form, and whether it had another, as a literal may. It does not
// change r.
func (r Resources) ordered() (_ Resources, changed bool) {
	if r.isCanonical() {
		return r, false
	}

	out, err := New(r...)
	if err != nil { // a port that is named twice, for example, must not count once
		return r, false
	}
	return out, true
}

func (r Resources) isCanonical() bool {
	for i := range r {
		e := &r[i]
		if e.empty() || !e.Ranges.normal() || !e.Set.normal() {
			return false
		}
		if i == 0 || r[i-1].Name < e.Name {
			continue
		}
		if c := compare(&r[i-1], e); c > 0 || c == 0 && !e.whole() {
			return false
		}
	}
	return true
}

// holdsOrdered repeats a comparison that has failed, if the order of a literal may be the cause.
func holdsOrdered(r, o Resources, holds func(r, o Resources) bool) bool {
	r, first := r.ordered()
	o, second := o.ordered()
	return (first || second) && holds(r, o)
}

// ordered returns q sorted by name. It does not change q.
func (q Quantities) ordered() Quantities {
	for i := 1; i < len(q); i++ {
		if q[i-1].Name > q[i].Name {
			return slices.SortedFunc(slices.Values(q), func(a, b Quantity) int { return strings.Compare(a.Name, b.Name) })
		}
	}
	return q
}
