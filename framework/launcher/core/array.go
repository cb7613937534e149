package core

import (
	"slices"
	"strconv"
	"strings"
)

// An Array makes a task stand for one member for each index from First to Last. The member of index
// 7 of the task "a" has the ID "a_7", and a command finds "a" in MEROS_ARRAY_ID and "7" in
// MEROS_ARRAY_INDEX. The task ends when all members have, and succeeds if all of them did.
type Array struct {
	First, Last int
	// Step is the distance between two indexes. Zero means 1.
	Step int
	// Parallel is how many members may run at once. Zero means any number.
	Parallel int
	// Indices lists the indexes instead of First, Last and Step, in ascending order and in at most
	// 8 KiB, as in "1,3,10-20:2".
	Indices string `json:",omitempty"`
}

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
