package resource

// Intersect returns the part of o that is also in r, entry by entry. A volume is in it whole or
// not at all.
func (r Resources) Intersect(o Resources) Resources {
	r, _ = r.ordered()
	o, _ = o.ordered()

	var out Resources
	for i := range o {
		e := o[i]
		for j := range r {
			h := &r[j]
			if !h.SameKind(e) {
				continue
			}
			switch {
			case e.Volume != nil && !e.Shared:
			case e.Shared:
				e.SharedCount = min(e.Count(), h.Count())
			case e.Type == RangesType:
				e.Ranges = e.Ranges.Intersect(h.Ranges)
			case e.Type == SetType:
				e.Set = e.Set.Sub(e.Set.Sub(h.Set))
			default:
				e.Scalar = min(e.Scalar, h.Scalar)
			}
			part := Resources{e}
			if rest, ok := r.Sub(part); ok && !e.Empty() {
				r = rest
				out = out.Add(part)
			}
			break
		}
	}
	return out
}
