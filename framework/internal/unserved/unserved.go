// Package unserved lets a schedule recover from a clock that was ahead.
//
// A schedule stores the latest due time that it has passed, and that mark never goes back. Beside it,
// it keeps the few spans that it passed without running anything. When the clock is set back, the due
// times in those spans run as the clock reaches them. Forgetting a span never repeats a run.
package unserved

import (
	"cmp"
	"slices"
)

const maxSpans = 4

// A Span holds the times after its first element, up to and including its second, in any unit.
type Span = [2]int64

// Spans are ascending and disjoint. They are a stored format. Methods return changed copies.
type Spans []Span

// A Schedule returns the first due time after a moment, or zero if there is none.
type Schedule func(after int64) int64

// Add records that nothing has run after from, up to and including to.
func (s Spans) Add(from, to int64) Spans {
	if to <= from {
		return s
	}
	var out Spans
	for _, span := range s {
		if span[1] < from || span[0] > to {
			out = append(out, span)
		} else {
			from, to = min(from, span[0]), max(to, span[1])
		}
	}
	out = append(out, Span{from, to})
	slices.SortFunc(out, func(a, b Span) int { return cmp.Compare(a[0], b[0]) })
	return out.bounded()
}

// Serve takes out a due time that has got its run.
func (s Spans) Serve(due int64, next Schedule) Spans {
	i := slices.IndexFunc(s, func(span Span) bool { return span[0] < due && due <= span[1] })
	if i < 0 {
		return s
	}
	parts := slices.DeleteFunc(Spans{{s[i][0], due - 1}, {due, s[i][1]}}, func(part Span) bool {
		return Spans{part}.First(part[0], next) == 0
	})
	return slices.Concat(s[:i], parts, s[i+1:]).bounded()
}

// bounded drops the shortest span if there are too many. The last one stays, as it may be growing.
func (s Spans) bounded() Spans {
	if len(s) <= maxSpans {
		return s
	}
	shortest := slices.MinFunc(s[:len(s)-1], func(a, b Span) int { return cmp.Compare(a[1]-a[0], b[1]-b[0]) })
	return slices.DeleteFunc(s, func(span Span) bool { return span == shortest })
}

// First returns the first unserved due time after a moment, or zero.
func (s Spans) First(after int64, next Schedule) int64 {
	for _, span := range s {
		if span[1] <= after {
			continue
		}
		if due := next(max(after, span[0])); due != 0 && due <= span[1] {
			return due
		}
	}
	return 0
}

// End returns the end of the last span, or zero.
func (s Spans) End() int64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1][1]
}
