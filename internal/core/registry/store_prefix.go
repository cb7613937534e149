package registry

import (
	"slices"

	"github.com/meros-project/meros/internal/base/keptprefix"
	"github.com/meros-project/meros/offer/keyvalue"
)

func keepsPrefix(c keyvalue.Change) bool { return keptprefix.Is(uint64(c.If)) }

// expandPrefixes returns a commit with whole values. It stops at a prefix that is not stored, and when
// it has copied more than a commit may have. The commit is then refused for its condition or its size.
func (st *store) expandPrefixes(changes []keyvalue.Change) []keyvalue.Change {
	if !slices.ContainsFunc(changes, keepsPrefix) {
		return changes
	}
	changes = slices.Clone(changes) // they belong to the command
	copied := 0
	for i, c := range changes {
		if !keepsPrefix(c) {
			continue
		}
		prefix, ok := keptprefix.Of(st.value(c.Key), uint64(c.If))
		if !ok || copied > keyvalue.MaxCommit {
			break
		}
		copied += len(prefix)
		changes[i].Value = slices.Concat(prefix, c.Value)
		changes[i].If = keyvalue.Any
	}
	return changes
}

func (st *store) value(key string) (value []byte) {
	st.table.Scan(key, "", func(e keyvalue.Entry) bool {
		if e.Key == key {
			value = e.Value
		}
		return false
	})
	return value
}
