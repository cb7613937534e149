package core

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxIndicesText is the longest Array.Indices, in bytes.
const maxIndicesText = 8 << 10

// Ranges returns the array as ranges without Indices, in ascending order. It returns nil if Indices is
// not valid.
func (a Array) Ranges() (ranges []Array) {
	if a.Indices == "" {
		return []Array{{First: a.First, Last: a.Last, Step: max(a.Step, 1)}}
	}
	last := -1
	for item := range strings.SplitSeq(a.Indices, ",") {
		span, step, stepped := strings.Cut(item, ":")
		first, end, spans := strings.Cut(span, "-")
		if !spans {
			end = first
		}
		if !stepped {
			step = "1"
		}
		r := Array{First: parseIndex(first), Last: parseIndex(end), Step: parseIndex(step)}
		if r.First <= last || r.Last < r.First || r.Step < 1 {
			return nil
		}
		ranges, last = append(ranges, r), r.Last-(r.Last-r.First)%r.Step
	}
	return ranges
}

// parseIndex returns -1 for what is not an index.
func parseIndex(text string) int {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return -1
	}
	return int(n)
}

// Len returns the number of members.
func (a Array) Len() (n int) {
	if a.Indices == "" {
		return (a.Last-a.First)/max(a.Step, 1) + 1
	}
	for _, r := range a.Ranges() {
		n += r.Len()
	}
	return n
}

// Has reports whether the array has a member of this index.
func (a Array) Has(index int) bool {
	return slices.ContainsFunc(a.Ranges(), func(r Array) bool { return index >= r.First && index <= r.Last && (index-r.First)%r.Step == 0 })
}

func (a *Array) validateIndices(path string) error {
	switch {
	case a.Indices == "":
	case a.First != 0 || a.Last != 0 || a.Step != 0:
		return invalidField(path+".Indices", quoteShort(a.Indices), "must be empty together with First, Last or Step")
	case len(a.Indices) > maxIndicesText || a.Ranges() == nil:
		return invalidField(path+".Indices", quoteShort(a.Indices),
			fmt.Sprintf("must be indexes and ranges in ascending order, as in 1,3,10-20:2, of at most %d bytes", maxIndicesText))
	}
	return nil
}
