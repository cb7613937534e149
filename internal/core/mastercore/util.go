package mastercore

import (
	"iter"
	"slices"
	"strconv"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

func utoa(n uint64) string { return strconv.FormatUint(n, 10) }

// short quotes untrusted text for a message, truncated to 64 bytes.
func short(s string) string {
	const most = 64
	if len(s) > most {
		return strconv.Quote(s[:most]) + "..."
	}
	return strconv.Quote(s)
}

// splitBySize splits a list into runs whose sizes add up to the limit at most. A larger item gets a
// run of its own.
func splitBySize[T any](list []T, most int, size func(*T) int) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		from, bytes := 0, 0
		for i := range list {
			n := size(&list[i])
			if i > from && bytes+n > most {
				if !yield(list[from:i:i]) {
					return
				}
				from, bytes = i, 0
			}
			bytes += n
		}
		if from < len(list) {
			yield(list[from:])
		}
	}
}

// slaveOf returns the number and record of a slave id, and whether it was ever handed out. The
// record's state may be slaveAbsent.
func (c *Core) slaveOf(id offer.SlaveID) (uint32, *slave, bool) {
	n, ok := registry.SlaveNumber(id)
	if !ok || n > uint64(c.maxSlave) {
		return 0, nil, false
	}
	return uint32(n), c.slaveNumbered(uint32(n)), true
}

// frameworkOf returns the number and record of a live framework's id.
func (c *Core) frameworkOf(id offer.FrameworkID) (uint32, *framework, bool) {
	n, ok := registry.FrameworkNumber(id)
	if !ok || n > uint64(c.maxFramework) {
		return 0, nil, false
	}
	f := c.frameworks.mut(uint32(n))
	return uint32(n), f, f.state == frameworkLive
}

// sorted returns a sorted copy without repeats; nil for nothing.
func sorted(list []string) []string {
	if len(list) == 0 {
		return nil
	}
	out := slices.Clone(list)
	slices.Sort(out)
	return slices.Compact(out)
}

func union(a, b []string) []string { return sorted(append(slices.Clone(a), b...)) }

// without returns a, which is sorted, less what is in b, which is sorted.
func without(a, b []string) (out []string) {
	for _, s := range a {
		if _, found := slices.BinarySearch(b, s); !found {
			out = append(out, s)
		}
	}
	return out
}
